import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'

/** Where a machine's grants are. The second folder is used if the state directory is read-only. */
export function grantFolders({ addresses, rendezvous }: MeshFiles): string[] {
  return [...new Set([dirname(addresses), rendezvous.folders[0]!])].map((folder) => join(folder, 'grants'))
}

/** Until a machine uses grants, its processes load no code for them. */
export function usesGrants(files: MeshFiles | undefined): boolean {
  return files !== undefined && grantFolders(files).some((folder) => existsSync(folder))
}
