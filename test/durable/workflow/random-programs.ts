// Draws the programs that fixtures/programs.ts plays.
import { pick, type Rng, wholeBetween } from '../../simulator/rng.ts'
import type { Part } from './fixtures/programs.ts'
import { range } from './support.ts'

type Compound = Extract<Part, { parts: Part[] }>['type']

export const IN_TURN: readonly Compound[] = ['sequence', 'catch', 'finally', 'unused promise']
/** The result of such a program does not depend on how long its steps take. */
export const WITHOUT_RACES: readonly Compound[] = [...IN_TURN, 'all', 'all', 'allSettled', 'limit', 'count']
export const WITH_RACES: readonly Compound[] = [...WITHOUT_RACES, 'shield', 'race', 'any', 'first']

export function randomPart(random: Rng, types: readonly Compound[], depth: number, isOnly = true): Part {
  const choice = random()
  // Beside the branches of a failed `Promise.all`, a worker's shield waits for all others.
  if (choice < 0.2) return { type: 'pool', failsAt: wholeBetween(random, 0, 8), cleansUp: isOnly && random() < 0.7 }
  if (choice < 0.24) return { type: 'throw' }
  if (depth === 0 || choice < 0.35) return randomStep(random)
  const type = pick(random, types)!
  // A race is fair only with one step in each branch.
  const isRace = type === 'race' || type === 'any' || type === 'first'
  const draw = (): Part => (isRace ? randomRival(random) : randomPart(random, types, depth - 1, false))
  return { type, parts: range(wholeBetween(random, 2, 3)).map(draw) }
}

function randomStep(random: Rng): Part {
  return { type: 'step', fails: random() < 0.2, turns: wholeBetween(random, 1, 9) }
}

function randomRival(random: Rng): Part {
  return random() < 0.2 ? { type: 'shield', parts: [randomStep(random)] } : randomStep(random)
}
