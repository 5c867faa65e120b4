import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { joinMesh } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { newFile } from '../store/support.ts'
import { open, sessions } from './fixtures/sessions.ts'
import { range } from './support.ts'

useRuntimeDir()
expectNothingLeft()

const HOUR = 3_600_000
const STEP_MS = 30_000
const MESH = { mesh: 'clocks', profile: 'lan', logLevel: 'silent' } as const

const logOf = async (key: string): Promise<string[]> => (await sessions.get(key).read()).log

async function startSkewed(store: string, aheadMs: number) {
  const file = newFile('ahead')
  const setAhead = (ms: number): void => writeFileSync(file, String(ms))
  setAhead(aheadMs)
  const program = await startProgram(new URL('fixtures/sessions.ts', import.meta.url), { args: [store, file] })
  await program.waitForLine('ready', STEP_MS)
  const stop = async (): Promise<void> => {
    program.kill('SIGTERM')
    await program.waitForExit()
  }
  const untilLogged = async (text: string): Promise<unknown> =>
    await eventually(`it logs '${text}'`, () => program.stderr.some((line) => line.includes(text)), STEP_MS)
  return { setAhead, untilLogged, [Symbol.asyncDispose]: stop }
}

async function untilTicks(count: number): Promise<void> {
  const goal = (await logOf('ticks')).length + count
  await eventually('the schedule goes on', async () => (await logOf('ticks')).length >= goal, STEP_MS)
}

test('a replica whose clock is off fires nothing, says so, and works again once it is corrected', async ({ skip }) => {
  skip(whyNoPostgres() !== undefined, whyNoPostgres())
  await using server = await startPostgres({ fsync: false })
  const store = await server.newDatabase()
  await using _ = await joinMesh({ ...MESH, name: 'right', store, modules: [sessions] })
  const keys = range(20).map((n) => `user ${n}`)
  for (const key of keys) await sessions.get(key).run(open, HOUR)

  await using skewed = await startSkewed(store, 2 * HOUR)
  await untilTicks(3)
  expect((await greenroom('doctor', '--mesh', 'clocks')).stdout).toMatch(/skewed .* clock is 7200 s ahead/s)
  skewed.setAhead(0)
  const servesCalls = async (): Promise<boolean> =>
    (await Promise.all(keys.map((key) => sessions.get(key).run(open, HOUR)))).includes('skewed')
  await eventually('it serves again', servesCalls, STEP_MS)

  // Timers that it set by this clock would be overdue for the other replica.
  skewed.setAhead(-2 * HOUR)
  await eventually('it has left its calls to the other', async () => !(await servesCalls()), STEP_MS)
  await untilTicks(3)
  expect((await Promise.all(keys.map(logOf))).flat()).toEqual([])
})

test("the only replica sets timers by the store's clock while its own is off", async ({ skip }) => {
  skip(whyNoPostgres() !== undefined, whyNoPostgres())
  await using server = await startPostgres({ fsync: false })
  await using _ = await joinMesh(MESH)
  await using skewed = await startSkewed(await server.newDatabase(), 2 * HOUR)
  await skewed.untilLogged('runs no timers')
  await sessions.get('ada').run(open, 100)
  expect([await logOf('ada'), await logOf('ticks')]).toEqual([[], []])
  skewed.setAhead(0)
  await eventually('the timer fires', async () => (await logOf('ada')).length === 1, STEP_MS)
  await untilTicks(2)
})

test('on SQLite, which has no clock of its own, a schedule goes on after the clock was ahead', async () => {
  await using _ = await joinMesh(MESH)
  await using skewed = await startSkewed(`sqlite:${newFile()}`, 0)
  await untilTicks(1)
  skewed.setAhead(2 * HOUR)
  await untilTicks(3)
  skewed.setAhead(0)
  await skewed.untilLogged('goes on from now')
  await untilTicks(2)
})
