import { pathToFileURL } from 'node:url'
import { findBootFile } from '../../nursery/process/child-entry.ts'

/**
 * Node options that load the library from its bundle, like `--import greenroom/bundled`. Loading separate modules would
 * take most of a short test's CPU time.
 */
export async function bundled(): Promise<string[]> {
  const boot = await findBootFile()
  return boot === undefined ? [] : ['--import', new URL('./bundled.mjs', pathToFileURL(boot)).href]
}
