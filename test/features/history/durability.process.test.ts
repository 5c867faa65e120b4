import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectKillsLoseNothing } from './kill-writers.ts'

useRuntimeDir()
expectNothingLeft()

test('six kills of two concurrent writers and sealers lose no acknowledged entry', async () => {
  expect(await expectKillsLoseNothing(6)).toBeGreaterThan(30)
})
