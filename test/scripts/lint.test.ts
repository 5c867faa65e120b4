import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import config from '../../oxlint.config.ts'

const project = fileURLToPath(new URL('../../', import.meta.url))
const runtime = useRuntimeDir()
const jsPlugins = [join(project, 'scripts/lint-plugin.ts')]

/** What the pure core may not use, as the whole code of a file. */
const FORBIDDEN = {
  date: 'Date.now()',
  performance: 'performance.now()',
  intl: 'new Intl.DateTimeFormat().format()',
  random: 'Math.random()',
  crypto: 'crypto.randomUUID()',
  node: "randomInt(3)\nimport { randomInt } from 'node:crypto'",
  bare: "hostname()\nimport { hostname } from 'os'",
  signal: 'AbortSignal.timeout(1)',
  timer: 'setTimeout(() => {}, 1)',
  async: 'async () => {}',
  promise: 'Promise.resolve()',
  process: 'process.pid',
}

/** Lints files with the project's rules, and returns the paths of those that break one. */
function refused(files: Record<string, string>): string[] {
  writeFileSync(join(runtime.path, '.oxlintrc.json'), JSON.stringify({ ...config, jsPlugins }))
  for (const [path, code] of Object.entries(files)) {
    mkdirSync(dirname(join(runtime.path, path)), { recursive: true })
    writeFileSync(join(runtime.path, path), `${code}\n`)
  }
  const { stdout } = spawnSync(join(project, 'node_modules', '.bin', 'oxlint'), ['--format=unix', '.'], {
    cwd: runtime.path,
    encoding: 'utf8',
  })
  return Object.keys(files).filter((path) => stdout.includes(`${path}:`))
}

test('the core of discovery knows no clock, no randomness and nothing asynchronous: lint refuses that', () => {
  const files = Object.entries({ ...FORBIDDEN, allowed: '1' }).map(([name, code]) => [
    `discovery/core/${name}.ts`,
    `export const tried = ${code}`,
  ])
  expect(refused(Object.fromEntries(files))).toEqual(Object.keys(FORBIDDEN).map((name) => `discovery/core/${name}.ts`))
})

test('lint refuses an import from a higher layer or sub-folder', () => {
  const upwards = {
    'nursery/runtime/feature.ts': "export * from '../../features/chaos/feature.ts'",
    'nursery/process/sibling.ts': "export * from '../runtime/drain.ts'",
    'nursery/process/type.ts': "export type { Drain } from '../runtime/drain.ts'",
    'nursery/spawn/lazy.ts': "export const load = () => import('../../features/hosting/hosting.ts')",
    'features/chaos/unlisted.ts': "export * from '../debug/feature.ts'",
    'features/chaos/command.ts': "export * from '../../cli/features/chaos/declare.ts'",
    'cli/features/chaos/program.ts': "export * from '../../commands/call.ts'",
    'durable/timers/higher.ts': "export * from '../replica/replica.ts'",
    'durable/store/sqlite/other.ts': "export * from '../postgres/pool.ts'",
    'durable/store/sqlite/higher.ts': "export * from '../../kind/kind.ts'",
    'cli/kit/output/higher.ts': "export * from '../mesh/with-mesh.ts'",
    'cli/kit/mesh/program.ts': "export * from '../../commands/call.ts'",
    'cli/kit/views/feature.ts': "export * from '../../durable/view.ts'",
    'durable/workflow/queue/higher.ts': "export * from '../row/run-row.ts'",
    'durable/workflow/driver/top.ts': "export * from '../runs.ts'",
    'patterns/pool/public.ts': "export * from '../../index.ts'",
    'rpc/wire/shape.ts': "export * from 'valibot'",
  }
  const downwards = {
    'nursery/runtime/lower.ts': "export * from '../process/children.ts'",
    'features/chaos/listed.ts': "export * from '../observer/follow-mesh.ts'",
    'cli/features/chaos/declare.ts': "export * from '../../kit/io.ts'",
    'cli/kit/views/library.ts': "export * from '../../../durable/feature.ts'",
    'durable/workflow/lower.ts': "export * from '../timers/timers.ts'",
    'cli/commands/feature.ts': "export * from '../durable/view.ts'",
  }
  expect(refused({ ...upwards, ...downwards })).toEqual(Object.keys(upwards))
})

test('lint refuses the comma operator, and any use of the value of an assignment', () => {
  const hidden = {
    comma: 'return (step(a), a)',
    condition: 'if ((a = step(a)) > 1) step(a)',
    loop: 'for (; (a = step(a)); ) step(a)',
    returned: 'return (a ??= 1)',
    arrow: 'return () => (a = 1)',
    argument: 'step((a += 1))',
    chain: 'step.one = step.other = a',
  }
  const plain = { statement: 'a = step(a)\nreturn a', counting: 'for (a = 0; a < 9; a += 2) step(a)' }
  const files = Object.entries({ ...hidden, ...plain }).map(([name, body]) => [
    `${name}.js`,
    `export function tried(a, step) {\n${body}\n}`,
  ])
  expect(refused(Object.fromEntries(files))).toEqual(Object.keys(hidden).map((name) => `${name}.js`))
})

test("lint refuses a test's timeout unless it is scaled exactly once", () => {
  const wrong = {
    option: "test('a', { timeout: 5 }, work)",
    setting: 'vi.setConfig({ testTimeout: 5 })',
    trailing: "test.each([1])('a', () => work(), 5)",
    hook: 'const MS = 5\nbeforeAll(work, MS)',
    twice: 'beforeAll(work, deadline(2 * INSTALL_MS))',
    wait: 'const ms = deadline(5)\nprogram.waitForExit(ms)',
  }
  const right = {
    scaled: "const timeout = deadline(5)\ntest('a', { timeout }, work)",
    install: 'beforeAll(work, 2 * INSTALL_MS)',
    idle: 'program.waitForExit(5)',
  }
  const files = Object.entries({ ...wrong, ...right }).map(([name, code]) => [`test/${name}.js`, code])
  expect(refused(Object.fromEntries(files))).toEqual(Object.keys(wrong).map((name) => `test/${name}.js`))
})

test("lint refuses a release's number outside the readers of stored formats", () => {
  const named = {
    'rpc/comment.ts': '// Release 0.7.0 sends none.\nexport const a = 1',
    'rpc/text.ts': "export const a = 'upgrade it to 0.10.1.'",
  }
  const allowed = {
    'rpc/others.ts': "export const a = ['0.0.0.0', '10.8.0.2', '/relay/0.2.0/stop', 0.5]",
    'durable/store/timer-status.ts': '// The columns of release 0.3.0.\nexport const a = 1',
  }
  expect(refused({ ...named, ...allowed })).toEqual(Object.keys(named))
})
