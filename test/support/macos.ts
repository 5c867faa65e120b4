// The switch that runs tests on an imitated macOS. CONTRIBUTING.md describes it.
import { existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const IMITATES_MACOS: boolean = process.env['TEST_SYSTEM'] === 'macos'

/** As long as `/var/folders/zz/<30 characters>/T/`. */
const TMPDIR_LENGTH = 49
const PRELOAD = fileURLToPath(new URL('fixtures/as-macos.mjs', import.meta.url))

/** The variables with which a Node process, and each that it starts, imitates macOS. None are needed outside Linux. */
export function macosVariables(): Record<string, string> {
  if (process.platform !== 'linux') return {}
  const options = [`--require=${JSON.stringify(PRELOAD)}`, process.env['NODE_OPTIONS']]
  return { NODE_OPTIONS: options.join(' ').trim(), TMPDIR: makeTemporaryFolder() }
}

/** As on macOS, the path is long, passes a link and ends in a slash. The folder stays, because it holds cached installs. */
function makeTemporaryFolder(): string {
  const top = `/tmp/greenroom-macos-${process.getuid?.()}`
  mkdirSync(join(top, 'private/var'), { recursive: true })
  if (!existsSync(join(top, 'var'))) symlinkSync('private/var', join(top, 'var'))
  const folder = `${join(top, 'var/folders').padEnd(TMPDIR_LENGTH - '/T/'.length, '_')}/T/`
  mkdirSync(folder, { recursive: true })
  return folder
}
