// Random plans for fixtures/tree.ts, and their results without faults.
import { type Rng, wholeBetween } from '../../simulator/rng.ts'
import { type Operation, placeInGroup, type Plan, type Step } from './fixtures/tree.ts'

export const FAILED = Symbol('failed')

export function randomPlan(random: Rng, depth: number, mayRace: boolean, stepMs: number): Plan {
  return Array.from({ length: wholeBetween(random, 1, 3) }, (): Operation => {
    const choice = random()
    if (choice < 0.15) return { type: 'sleep', ms: wholeBetween(random, 0, 2 * stepMs) }
    if (choice < 0.25) return { type: 'receive' }
    const several = <T>(make: (at: number) => T) =>
      Array.from({ length: wholeBetween(random, 1, 3) }, (_, at) => make(at))
    if (choice < 0.35) return { type: 'group', branches: several(() => several(() => randomStep(random, stepMs))) }
    if (choice < 0.43) return { type: 'restart', notes: several((at) => `${at}`.padEnd(random() < 0.3 ? 1_500 : 0)) }
    if (choice < 0.65 || depth === 0) return { type: 'step', ...randomStep(random, stepMs) }
    const races = [{}, { first: true }, { timeoutMs: wholeBetween(random, 1, 10 * stepMs) }]
    return {
      type: 'nursery',
      children: Array.from({ length: wholeBetween(random, 1, 3) }, () =>
        randomPlan(random, depth - 1, mayRace, stepMs),
      ),
      options: {
        ...(random() < 0.3 && { settle: true }),
        ...(random() < 0.3 && { atOnce: 1 }),
        ...(mayRace && races[wholeBetween(random, 0, 2)]),
      },
      catches: random() < 0.5,
    }
  })
}

function randomStep(random: Rng, stepMs: number): Step {
  const fails = random() < 0.08 ? 'always' : random() < 0.2 ? 'at first' : 'never'
  return { ms: wholeBetween(random, 0, stepMs), fails, calls: random() < 0.3, isLarge: random() < 0.2 }
}

/** What a plan without races returns. */
export function resultOf(plan: Plan): unknown[] | typeof FAILED {
  const results = plan.map((operation, place) => {
    if (operation.type === 'sleep') return 'slept'
    if (operation.type === 'receive') return 'go'
    if (operation.type === 'step') return operation.fails === 'always' ? FAILED : place
    if (operation.type === 'restart') return operation.notes
    if (operation.type === 'group') {
      const places = operation.branches.map((steps, branch) => steps.map((_, at) => placeInGroup(place, branch, at)))
      return operation.branches.flat().some(({ fails }) => fails === 'always') ? FAILED : places
    }
    const children = operation.children.map(resultOf)
    if (operation.options.settle) return children.map((child) => (child === FAILED ? 'failed' : child))
    if (children.includes(FAILED)) return operation.catches ? 'caught' : FAILED
    return Object.fromEntries(children.entries())
  })
  return results.includes(FAILED) ? FAILED : results
}
