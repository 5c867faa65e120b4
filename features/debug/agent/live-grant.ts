import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ViewerGrants } from '../protocol.ts'

/** Whether a viewer still has a grant. It reads the machine's revocations, because a paused actor hears of none. */
export function hasLiveGrant({ chains, folders }: ViewerGrants): boolean {
  const isRevoked = (id: string): boolean => folders.some((folder) => existsSync(join(folder, `${id}.revoked`)))
  return chains.some(({ ids, expires }) => Date.now() < expires && !ids.some(isRevoked))
}
