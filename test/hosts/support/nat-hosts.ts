import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { readInvitation } from '../../../discovery/admission/invitation-format.ts'
import { type Member, shareSecret } from './member.ts'
import { type Host } from './network.ts'

export const PORT = 4001

/** At how many relays it is reached, as an invitation by it says. */
export async function placesOf(member: Member): Promise<number> {
  const { addresses } = readInvitation(await member.invite())
  return addresses.filter((address) => !address.endsWith(member.id)).length
}

/** How members are started on hosts, each with files of its own, that belong to one mesh and have one port open. */
export function placesFor(runtimeDir: string, hosts: readonly Host[]) {
  const paths = hosts.map(({ number }) => join(runtimeDir, `host${number}`))
  for (const path of paths) mkdirSync(path, { mode: 0o700 })
  shareSecret('hosts', paths, randomBytes(32))
  return (index: number) => ({
    host: hosts[index]!,
    runtimeDir: paths[index]!,
    listen: [`/ip4/0.0.0.0/tcp/${PORT}`],
    profile: 'lan' as const,
  })
}
