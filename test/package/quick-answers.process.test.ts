// The installed command prints its version, help and completions without loading the library.
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { greenroomCommand } from '../../cli/program.ts'
import { waysToAsk } from '../../scripts/quick-answers/record-help.ts'
import { execute, INSTALL_MS, newProject, shellEnvironment } from '../support/installed.ts'

/** Prints the URL of each module to file descriptor 3. */
const SHOW_LOADS = `import { writeSync } from 'node:fs'
import { registerHooks } from 'node:module'
registerHooks({ load: (url, context, next) => (writeSync(3, url + '\\n'), next(url, context)) })`

let project: string
let dist: string

beforeAll(async () => {
  project = await newProject()
  dist = join(project, 'node_modules/greenroom/dist')
  writeFileSync(join(project, 'show-loads.mjs'), SHOW_LOADS)
}, INSTALL_MS)
afterAll(() => rmSync(project, { recursive: true, force: true }))

function run(args: readonly string[], input = '') {
  const folders = { XDG_CONFIG_HOME: project, XDG_STATE_HOME: project, XDG_RUNTIME_DIR: project }
  const preload = pathToFileURL(join(project, 'show-loads.mjs')).href
  const { status, output } = spawnSync(process.execPath, ['--import', preload, join(dist, 'cli/index.js'), ...args], {
    env: { ...shellEnvironment(), ...folders },
    stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    encoding: 'utf8',
    input,
  })
  return { status, stdout: output[1], stderr: output[2], loadsLibrary: output[3]!.includes('/boot/loader.mjs') }
}

test('each recorded answer is what commander prints, in a pipe and on terminals of any width', async () => {
  const asked = [['-V'], ['--version'], ...waysToAsk(greenroomCommand(), [])]
  const fixture = fileURLToPath(new URL('fixtures/compare-help.ts', import.meta.url))
  const said = await execute(process.execPath, [fixture, dist, JSON.stringify(asked)], project, {
    env: { FORCE_COLOR: '1' },
  })
  expect(JSON.parse(said)).toEqual([])
})

test.each([
  [['--version'], 0, /^\d+\.\d+\.\d+/],
  [[], 2, /^Usage: greenroom \[/],
  [['help', 'deploy'], 0, /^Usage: greenroom deploy/],
  [['runs', 'list', '-h'], 0, /^Usage: greenroom runs list/],
  [['deploy', '.', '--help'], 0, /^Usage: greenroom deploy/],
  [['completion', 'bash'], 0, /complete -F/],
  [['completion', 'csh'], 2, /Allowed choices/],
  [['complete', '--', 'deploy', '--ro'], 0, /^--rollback\t/],
  [['context', 'list', '--json'], 0, /^\[/],
  [['context', 'use', 'none'], 2, /'none'/],
])('%j is answered without the library', (args, status, text) => {
  const ran = run(args)
  expect(ran).toMatchObject({ status, loadsLibrary: false })
  expect(status === 0 ? ran.stdout : ran.stderr).toMatch(text)
})

test('what turns out to need the library runs once, and still has its standard input', () => {
  const added = run(['context', 'add', 'work', '-', '--json'], 'studio\n')
  expect(added).toMatchObject({ status: 0, loadsLibrary: true })
  expect(JSON.parse(added.stdout!)).toMatchObject({ name: 'work', mesh: 'studio' })
  expect(run(['complete', '--', 'context', 'use', ''])).toMatchObject({
    stdout: 'work\tmesh studio\n',
    loadsLibrary: false,
  })
  expect(run(['complete', '--', 'members', '--mesh', ''])).toMatchObject({ status: 0, stderr: '', loadsLibrary: true })
})

test('a patch to a declaration shows in the help and the completions', () => {
  const file = join(dist, 'cli/declare/setup.js')
  const code = readFileSync(file, 'utf8')
  onTestFinished(() => writeFileSync(file, code))
  writeFileSync(file, code.replace('manages contexts', 'PATCHED contexts'))
  expect(run(['--help']).stdout).toContain('PATCHED')
  expect(run(['complete', '--', 'cont']).stdout).toContain('PATCHED')
})
