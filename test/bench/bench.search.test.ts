import { expect, test } from 'vitest'
import { whyNoPostgres } from '../support/postgres.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { type Program, startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

const file = new URL('../../bench/main.ts', import.meta.url)
const LIMIT = 150_000

const runtime = useRuntimeDir()
expectNothingLeft()

/** Runs the bench to its end with windows that are too short to mean anything. */
async function bench(...args: readonly string[]): Promise<Program> {
  const program = await startProgram(file, {
    args: ['--rounds=1', '--window=20', ...args],
    env: { TMPDIR: runtime.path },
  })
  const exit = await program.waitForExit(LIMIT)
  expect({ ...exit, stderr: program.stderr }).toEqual({ code: 0, signal: null, stderr: QUIET })
  return program
}

test('the table has a line for each row, with the ratio to the floor and the verdict', async () => {
  const { stdout } = await bench('--only=calls-1', '--pairs=greenroom,stock,libp2p')
  expect(stdout[0]).toContain(process.version)
  const line = (name: string): string => stdout.find((text) => text.startsWith(name)) ?? ''
  expect(line('calls, 1 in flight  ')).toMatch(/calls\/s( +[\d,.]+ ± *\d+%){2} +\d+\.\d\d ratio >= 1\.5 (NOT )?met$/)
  expect(line('calls, 1 in flight, stock path')).toMatch(/ \d+\.\d\d ratio >= 0\.9 (NOT )?met$/)
})

test('a profile of both ends names the functions that take the time', async () => {
  const { stdout } = await bench('--profile=calls-64')
  expect(stdout.filter((line) => /-(caller|callee)\.cpuprofile$/.test(line))).toHaveLength(2)
  expect(stdout.filter((line) => /^ +\d+\.\d %  \S/.test(line)).length).toBeGreaterThan(10)
})

test.skipIf(whyNoPostgres() !== undefined)(
  'jobs are timed beside a rival, on servers that end with their turns',
  async () => {
    const program = await startProgram(file, {
      args: ['--rounds=1', '--only=workflows-jobs-idle'],
      env: { GREENROOM_BENCH_BRIEF: '1' },
    })
    expect((await program.waitForExit(LIMIT)).code).toBe(0)
    expect(program.stdout.at(-1)).toMatch(/workflows over that +× +[\d.]+ .* <= 1\.5 (NOT )?met$/)
  },
)

test.each([
  ['--only=nothing', 'there is no measure named nothing'],
  ['--pairs=udp', 'there is no pair named udp'],
  ['--rounds=0', '--rounds must be a whole number above 0'],
])('%s is refused before anything starts', async (argument, words) => {
  const program = await startProgram(file, { args: [argument] })
  await program.waitForLine(words)
  expect((await program.waitForExit()).code).toBe(1)
})

test('killed in the middle, it leaves nothing behind', async () => {
  const program = await startProgram(file, { args: ['--only=calls', '--rounds=100'] })
  await program.waitForLine(/^measure/, LIMIT)
  program.kill()
  expect((await program.waitForExit()).signal).toBe('SIGKILL')
})
