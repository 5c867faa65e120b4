import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'

expectNothingLeft()

test("values keep keys such as 'constructor' in a program that has frozen Object.prototype", async () => {
  const file = new URL('../fixtures/frozen-prototype.ts', import.meta.url)
  await using program = await startProgram(file, { fromModules: true })
  await program.waitForExit()
  expect([program.stdout, program.stderr]).toEqual([['all keys are kept'], []])
})
