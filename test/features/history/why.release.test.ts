import { expect, test } from 'vitest'
import { explainActor } from '../../../observe.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test('a signalled root stops in time although its disk hangs, and loses no entry', async () => {
  const program = await startProgram(new URL('fixtures/slow-disk.ts', import.meta.url))
  await program.waitForLine('ready')
  program.kill('SIGTERM')
  expect((await program.waitForExit()).code).toBe(143)
  expect(program.stderr).toEqual(QUIET)
  expect((await explainActor('owner')).chain).toMatchObject([{ type: 'ended', what: 'stopped' }, { type: 'stopping' }])
})
