import { expect, test } from 'vitest'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const FIXTURE = new URL('fixtures/frozen-error.ts', import.meta.url)

useRuntimeDir()

test('a replica that cannot trace calls refuses to serve workflows, and names the cause', async () => {
  await using program = await startProgram(FIXTURE, { nodeArgs: ['--frozen-intrinsics'], fromModules: true })
  expect(await program.waitForExit(30_000)).toMatchObject({ code: 1 })
  expect(program.stdout).toEqual([])
  expect(program.stderr.join()).toMatch(/prepareStackTrace.*--frozen-intrinsics.*NO_STACK_TRACES/)
})

test('a replica that can no longer trace calls gives its runs up', async () => {
  await using program = await startProgram(FIXTURE, { args: ['late'] })
  await program.waitForExit(30_000)
  expect(program.stdout).toEqual([expect.stringMatching(/^stuck: .*prepareStackTrace/)])
})
