// The seeds of random tests. `TEST_SEED=N` makes N the first seed of each, which replays a failure.
import { randomInt } from 'node:crypto'

/** Seeds stay below this, so that tests can derive 32-bit seeds from them. */
const MAX_DRAWN_SEED = 1_000_000

/** Consecutive seeds that are the same in every run, for the tiers that must always pass. */
export function fixedSeeds(count: number, first: number = 1): number[] {
  return countFrom(givenSeed() ?? first, count)
}

/** Consecutive seeds from a new place in each run, for `npm run search`. A test must name its seed when it fails. */
export function searchSeeds(count: number): number[] {
  return countFrom(givenSeed() ?? randomInt(1, MAX_DRAWN_SEED), count)
}

function givenSeed(): number | undefined {
  const text = process.env['TEST_SEED']
  if (text === undefined || text === '') return undefined
  if (!/^\d+$/.test(text)) throw new Error(`TEST_SEED must be a whole number, such as 7, but it is '${text}'`)
  return Number(text)
}

function countFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => first + index)
}
