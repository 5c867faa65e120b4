import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { editThroughFaults } from './edit-laws.ts'

beforeEach(() => onTestFinished(watchLeftovers()))

test.each(fixedSeeds(3))("a page's edits commit once and in order through faults (seed %i)", async (seed) => {
  await expect(editThroughFaults(seed, 10)).resolves.toBeUndefined()
})
