import { join } from 'node:path'

/** The folder that holds a manifest's files, in the project's layout. */
export function treeFolder(storeFolder: string, id: string): string {
  return join(storeFolder, 'trees', id)
}

/** The file that holds a manifest's bytes. Its modification time is the tree's last use. */
export function manifestFile(storeFolder: string, id: string): string {
  return join(storeFolder, 'manifests', id)
}
