import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test.runIf(process.platform === 'linux')(
  'too few file descriptors fail that one start of any kind, leak none, and stop no other actor',
  async () => {
    const program = await startProgram(new URL('../fixtures/few-files-program.ts', import.meta.url), {
      command: ['sh', '-c', 'ulimit -n 512; exec "$@"', 'sh'],
    })
    expect(await program.waitForExit(20_000)).toEqual({ code: 0, signal: null })
    const failures = ['process', 'thread', 'placed', 'warm'].flatMap((name) =>
      Array<unknown>(4).fill(expect.stringMatching(`^BootFailed: actor '${name}' did not start: .*EMFILE.*ulimit -n`)),
    )
    expect(program.stdout).toEqual([...failures, 'leaked 0', 'first and last answer'])
  },
)

test.runIf(process.platform === 'linux')('a feature whose code could not be loaded works at its next use', async () => {
  const program = await startProgram(new URL('../fixtures/first-use-program.ts', import.meta.url), {
    command: ['sh', '-c', 'ulimit -n 512; exec "$@"', 'sh'],
  })
  expect(await program.waitForExit()).toEqual({ code: 0, signal: null })
  expect(program.stdout).toEqual(
    ['service', 'topic'].map((name) => expect.stringMatching(`^${name}: .*EMFILE.*; then works$`)),
  )
  expect(program.stderr).toEqual(QUIET)
})
