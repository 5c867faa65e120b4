import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { editThroughFaults } from './edit-laws.ts'

beforeEach(() => onTestFinished(watchLeftovers()))

test.each(searchSeeds(40))("a page's edits commit once and in order through faults (seed %i)", async (seed) => {
  await expect(editThroughFaults(seed, 25)).resolves.toBeUndefined()
})
