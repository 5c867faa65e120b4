import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectKillsLoseNothing } from './kill-writers.ts'

useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(240_000) }

test('100 kills of two concurrent writers and sealers lose no acknowledged entry', LONG, async () => {
  expect(await expectKillsLoseNothing(100)).toBeGreaterThan(10_000)
})
