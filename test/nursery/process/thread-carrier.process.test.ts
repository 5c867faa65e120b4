import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type ProgramOptions, startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const OVER_LIMIT = expect.stringMatching(/^ActorDied: .* it exceeded its limit of 96 MiB of memory/)

async function outcomes(args: string[], options: ProgramOptions = {}): Promise<readonly string[]> {
  const file = new URL('../fixtures/thread-limits.ts', import.meta.url)
  await using program = await startProgram(file, { args, ...options })
  expect(await program.waitForExit(20_000)).toEqual({ code: 0, signal: null })
  expect(program.stderr).toEqual(QUIET)
  return program.stdout
}

test("a busy thread's memoryMb holds under --max-old-space-size, also for a thread's thread, and ignores garbage", async () => {
  const env = { NODE_OPTIONS: '--max-old-space-size=2048' }
  expect(await outcomes(['hoard', 'nested', 'churn'], { env })).toEqual([OVER_LIMIT, OVER_LIMIT, 'survived'])
})

test('one allocation far over memoryMb ends the thread, not the program', async () => {
  expect(await outcomes(['split'])).toEqual([OVER_LIMIT])
})

test("a thread that reaches Node's heap limit first names that limit", async () => {
  expect(await outcomes(['generous'], { nodeArgs: ['--max-old-space-size=96'] })).toEqual([
    expect.stringContaining("its thread reached Node's heap limit"),
  ])
})

test('too few file descriptors fail a thread start at once, and the next start works', async () => {
  const command = ['sh', '-c', 'ulimit -n 200 && exec "$@"', 'sh']
  const refused = expect.stringMatching(/^BootFailed: .*EMFILE.*ulimit -n/)
  expect(await outcomes(['noDescriptors', 'fewDescriptors', 'greet'], { command })).toEqual([refused, refused, 'hello'])
})
