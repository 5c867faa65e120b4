import { pathToFileURL } from 'node:url'
import { findBootFile } from '../../nursery/process/child-entry.ts'

let bootFile: Promise<string | undefined> | undefined

/**
 * Node options that load the library from its bundle, like `--import greenroom/bundled`. Loading separate modules would
 * take most of a short test's CPU time.
 */
export async function bundled(): Promise<string[]> {
  bootFile ??= findBootFile()
  const boot = await bootFile
  return boot === undefined ? [] : ['--import', new URL('./bundled.mjs', pathToFileURL(boot)).href]
}
