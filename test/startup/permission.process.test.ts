import { mkdirSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { fixtureSource } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject } from '../support/installed.ts'
import { startProgram } from '../support/program.ts'

const OUTCOMES = {
  vote: 'crown',
  history: true,
  grants: 1,
  secret: true,
  store: 1,
  child: 'child',
  thread: 'thread',
  pool: 'worker',
  program: true,
}
const patiently = { timeout: deadline(60_000) }

let project: string
let machines = 0

beforeAll(async () => {
  project = await newProject()
  writeFileSync(join(project, 'root.ts'), fixtureSource(new URL('fixtures/permitted.ts', import.meta.url)))
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

/** The variables of a new machine, and the flags that launching.md lists for it. */
function newMachine(): { env: Record<string, string>; flags: string[] } {
  machines += 1
  const folder = join(project, String(machines))
  mkdirSync(folder, { mode: 0o700 })
  const files = [`--allow-fs-read=${project}`, `--allow-fs-write=${folder}`]
  const flags = ['--permission', '--allow-net', '--allow-worker', '--allow-child-process', ...files]
  return { env: { XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: folder, XDG_CONFIG_HOME: folder }, flags }
}

async function runRoot(env: Record<string, string>, ...args: string[]): Promise<string> {
  return await execute(process.execPath, args, project, { env, ...patiently })
}

test.for(['--permission', '--permission-audit'])('a named mesh keeps its files under %s', patiently, async (mode) => {
  const { env, flags } = newMachine()
  const given = mode === '--permission' ? flags : [mode]
  const lines = Object.entries(OUTCOMES).map(([step, outcome]) => `${step}: ${outcome}\n`)
  expect(await runRoot(env, ...given, 'root.ts', ...Object.keys(OUTCOMES))).toBe(lines.join(''))
  expect(await runRoot(env, 'root.ts', 'store', 'history')).toBe('store: 2\nhistory: true\n')
})

test.for([
  ['--allow-net', 'vote'],
  ['--allow-fs-write', 'vote'],
  ['--allow-worker', 'child'],
  ['--allow-child-process', 'child'],
] as const)('the error names a missing %s', patiently, async ([missing, step]) => {
  const { env, flags } = newMachine()
  const others = flags.filter((flag) => !flag.startsWith(missing))
  // A warning of Node's may name a flag too.
  await expect(runRoot(env, '--no-warnings', ...others, 'root.ts', step)).rejects.toThrow(missing)
})

test('other processes see that a root runs, although it may not read /proc', patiently, async () => {
  const { env, flags } = newMachine()
  const NODE_OPTIONS = flags.join(' ')
  await using root = await startProgram(join(project, 'root.ts'), {
    args: ['stay'],
    env: { ...env, NODE_OPTIONS },
    fromModules: true,
  })
  await root.waitForLine('staying', 30_000)
  await expect(runRoot(env, 'root.ts', 'vote')).rejects.toThrow(`process ${root.pid} `)
})
