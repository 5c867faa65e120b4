import { pathToFileURL } from 'node:url'
import { findBootFile } from '../../nursery/process/child-entry.ts'

/**
 * Options of node for a program that is to load the library from its bundle, as with `--import greenroom/bundled`: to load its
 * modules one by one takes most of the processor time of a short test.
 */
export async function bundled(): Promise<string[]> {
  const boot = await findBootFile()
  return boot === undefined ? [] : ['--import', new URL('./bundled.mjs', pathToFileURL(boot)).href]
}
