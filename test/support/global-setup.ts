import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findBootFile } from '../../nursery/process/child-entry.ts'

export async function setup(): Promise<() => void> {
  // Otherwise each worker would build the children's bundle, during whichever test it runs first.
  await findBootFile()
  return useTemporaryHome()
}

/** Keeps every test, and every process that one starts, away from the user's own meshes and contexts. */
function useTemporaryHome(): () => void {
  const directory = mkdtempSync(join(tmpdir(), 'greenroom-home-'))
  process.env['XDG_RUNTIME_DIR'] = directory
  process.env['XDG_STATE_HOME'] = join(directory, 'state')
  process.env['XDG_CONFIG_HOME'] = join(directory, 'config')
  return () => rmSync(directory, { recursive: true, force: true })
}
