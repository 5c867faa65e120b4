import { describe, expect, test } from 'vitest'
import { arbiterOf } from '../../../discovery/core/election/follow-leader.ts'
import { hasSeat } from '../../../discovery/core/state/roll.ts'
import type { ProfileName } from '../../../discovery/records/profile.ts'
import type { SimulatedActor } from '../../simulator/actor.ts'
import { cut } from '../../simulator/network.ts'
import { Simulation } from '../../simulator/simulation.ts'

/** A mesh at peace: so many roots, the first one the oldest. */
function settled(roots: number, profile: ProfileName = 'loopback'): Simulation {
  const simulation = new Simulation({ seed: 7, profile })
  for (let index = 0; index < roots; index++) {
    simulation.startRoot(`r${String(index).padStart(2, '0')}`)
    simulation.clock.runUntil(simulation.now + 20)
  }
  simulation.clock.runUntil(simulation.now + 10 * simulation.profile.lease)
  return simulation
}

/** Cuts some roots off from the others; gives what mends it. */
function split(simulation: Simulation, away: readonly SimulatedActor[]): () => void {
  const places = new Set(away.map(({ place }) => place))
  const disturbance = {
    weather: (from: SimulatedActor['place'], to: SimulatedActor['place']) =>
      places.has(from) === places.has(to) ? undefined : cut,
  }
  simulation.network.disturb(disturbance)
  return () => {
    simulation.network.mend(disturbance)
    simulation.spreadNews()
  }
}

/** Milliseconds until something holds, in steps of 5. */
function timeUntil(simulation: Simulation, holds: () => boolean, most = 120_000): number {
  const from = simulation.now
  while (!holds() && simulation.now < from + most) simulation.clock.runUntil(simulation.now + 5)
  return simulation.now - from
}

const arbiterIn = (actors: readonly SimulatedActor[]): string | undefined => {
  const seen = new Set(actors.map(({ core }) => arbiterOf(core)?.peerId))
  return seen.size === 1 ? [...seen][0] : undefined
}

const rulerOf = (simulation: Simulation): SimulatedActor => {
  const ruler = simulation.roots().find(({ core }) => core.election.leadership !== undefined)
  if (ruler === undefined) throw new Error('nobody rules')
  return ruler
}

const termOf = (actor: SimulatedActor): number => arbiterOf(actor.core)?.term ?? 0

test.each([true, false])(
  'the part with most electors has the only arbiter, and keeps it on merging (the former in the other part: %s)',
  (withArbiter) => {
    const simulation = settled(11)
    const { lease } = simulation.profile
    const ruler = rulerOf(simulation)
    const others = simulation.roots().filter((root) => root !== ruler)
    const sits = ({ core }: SimulatedActor): boolean => hasSeat(ruler.core.election.roll, core.seat?.id)
    const electors = [...(withArbiter ? [ruler] : []), ...others.filter(sits)]
    // The minority of the electors has most of the roots.
    const minority = [...electors.slice(0, 2), ...others.filter((root) => !sits(root))]
    const majority = simulation.roots().filter((root) => !minority.includes(root))
    const mend = split(simulation, minority)
    simulation.clock.runUntil(simulation.now + 20 * lease)
    const keeper = arbiterIn(majority)
    expect(majority.map(({ id }) => id)).toContain(keeper)
    expect(minority.map(({ core }) => core.arbiter)).toEqual(minority.map(() => null))

    const { elections } = simulation
    mend()
    expect(timeUntil(simulation, () => arbiterIn(simulation.roots()) === keeper)).toBeLessThan(20_000)
    simulation.clock.runUntil(simulation.now + 20 * lease)
    expect(simulation.elections).toBe(elections)
  },
)

describe('a few roots that were cut off until they declared all others dead', () => {
  /** How often anybody refuted that it is dead, from the mending until all show all; `join` adds to the few. */
  function refutedAfter(few: number, join: (simulation: Simulation, one: SimulatedActor) => void = () => {}): number {
    const simulation = settled(40)
    const away = simulation.roots().slice(-few)
    const mend = split(simulation, away)
    timeUntil(simulation, () => away.every(({ core }) => core.registry.rootCount === few))
    for (const one of away.slice(0, 1)) join(simulation, one)
    simulation.clock.runUntil(simulation.now + 10 * simulation.profile.lease)
    const refuted = (): number => simulation.running().reduce((sum, { core }) => sum + core.counters.refutations, 0)
    const before = refuted()
    mend()
    const count = simulation.running().length
    const whole = (): boolean => simulation.running().every(({ core }) => core.registry.digest.count === count)
    expect(timeUntil(simulation, whole)).toBeLessThan(10_000)
    simulation.clock.runUntil(simulation.now + 10 * simulation.profile.lease)
    expect(whole()).toBe(true)
    return refuted() - before
  }

  test.each([1, 3])('retract their verdicts on return, so the others need not refute them (%i of 40)', (few) => {
    expect(refutedAfter(few)).toBeLessThanOrEqual(few)
  })

  test('also when others have joined them meanwhile', () => {
    const joined = refutedAfter(3, (simulation, one) => {
      simulation.startRoot('newcomer', { place: one.place, peers: [{ peerId: one.id, addrs: [one.address] }] })
      simulation.startChild('child', one)
    })
    expect(joined).toBeLessThanOrEqual(4)
  })
})

describe('a new arbiter is known everywhere', () => {
  const others = (simulation: Simulation, gone: SimulatedActor) => simulation.roots().filter((root) => root !== gone)
  const replaced = (simulation: Simulation, gone: SimulatedActor) => () => {
    const next = arbiterIn(others(simulation, gone))
    return next !== undefined && next !== gone.id
  }

  test.each([
    ['on the same machine', 1_200, 'loopback'],
    ['on another machine', 4_000, 'lan'],
  ] as const)('after the death of the former one %s, within %i ms', (_, bound, profile) => {
    const simulation = settled(8, profile)
    const ruler = rulerOf(simulation)
    simulation.crash(ruler)
    expect(timeUntil(simulation, replaced(simulation, ruler))).toBeLessThan(bound)
  })

  test.each([3, 8])('within 4.5 s when the former one of %i hangs (lan)', (roots) => {
    const simulation = settled(roots, 'lan')
    const ruler = rulerOf(simulation)
    simulation.pause(ruler, 600_000)
    expect(timeUntil(simulation, replaced(simulation, ruler))).toBeLessThan(4_500)
  })

  test('within some round trips when the former one leaves, long before a lease is over', () => {
    for (const profile of ['loopback', 'lan'] as const) {
      const simulation = settled(8, profile)
      const ruler = rulerOf(simulation)
      simulation.give(ruler, { type: 'leave' })
      expect(timeUntil(simulation, replaced(simulation, ruler))).toBeLessThan(simulation.profile.lease / 5)
    }
  })

  test('also when the handover is lost', () => {
    const simulation = settled(8)
    const ruler = rulerOf(simulation)
    const loss = { loss: 0.7, duplication: 0, delay: 0 }
    simulation.network.disturb({ weather: (from) => (from === ruler.place ? loss : undefined) })
    simulation.give(ruler, { type: 'leave' })
    expect(timeUntil(simulation, replaced(simulation, ruler))).toBeLessThan(2 * simulation.profile.lease)
  })
})

describe('an arbiter that wakes up', () => {
  test('after its lease steps down before doing anything else', () => {
    const simulation = settled(5)
    const ruler = rulerOf(simulation)
    const { lease } = simulation.profile
    simulation.pause(ruler, 2 * lease)
    simulation.clock.runUntil(simulation.now + 2 * lease)
    expect(ruler.core.election.leadership).toBeUndefined()
    expect(termOf(rulerOf(simulation))).toBeGreaterThan(0)
  })
})
