import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { BUNDLE_VARIABLE, findBootFile } from '../../nursery/process/child-entry.ts'
import { IMITATES_MACOS, macosVariables } from './macos.ts'

export async function setup(): Promise<() => void> {
  // The tests' hosts are no pods, even where the tests run in one.
  delete process.env['KUBERNETES_SERVICE_HOST']
  await shareBundle()
  if (IMITATES_MACOS) Object.assign(process.env, macosVariables())
  return useTemporaryHome()
}

/** Builds the children's bundle once, and names it to every worker and program, which then need not look for it. */
async function shareBundle(): Promise<void> {
  delete process.env[BUNDLE_VARIABLE]
  const boot = await findBootFile()
  if (boot !== undefined) process.env[BUNDLE_VARIABLE] = dirname(boot)
}

/** Keeps every test, and every process that one starts, away from the user's own meshes and contexts. */
function useTemporaryHome(): () => void {
  const directory = mkdtempSync(join(tmpdir(), 'greenroom-home-'))
  process.env['XDG_RUNTIME_DIR'] = directory
  process.env['XDG_STATE_HOME'] = join(directory, 'state')
  process.env['XDG_CONFIG_HOME'] = join(directory, 'config')
  return () => rmSync(directory, { recursive: true, force: true })
}
