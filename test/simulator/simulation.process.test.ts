import { describe, expect, test } from 'vitest'
import { arbiterOf } from '../../discovery/core/election/follow-leader.ts'
import type { SimulatedActor } from './actor.ts'
import { partition } from './faults/network-faults.ts'
import { cut } from './network.ts'
import type { Disturbance } from './network.ts'
import type { Joining } from './places.ts'
import { makePlan } from './plan.ts'
import { seeded } from './rng.ts'
import { settledBreaches } from './settled.ts'
import { Simulation } from './simulation.ts'
import { runPlan } from './run-plan.ts'
import { VirtualClock } from './virtual-clock.ts'

describe('the simulator', () => {
  test('gives the same trace for the same seed, and a different one for another seed', () => {
    const run = (seed: number) => runPlan(makePlan({ seed }), { keepTrace: 1_000 })
    const [first, again, other] = [run(42), run(42), run(43)]
    expect(again).toEqual(first)
    expect(other.hash).not.toBe(first.hash)
  })

  test('gives the same hash whether or not lines are kept', () => {
    expect(runPlan(makePlan({ seed: 5 })).hash).toBe(runPlan(makePlan({ seed: 5 }), { keepTrace: 10 }).hash)
  })

  test('runs events in time order, and simultaneous ones in scheduling order', () => {
    const clock = new VirtualClock()
    const seen: number[] = []
    for (const at of [30, 10, 20, 10, 5]) clock.at(at, () => seen.push(at * 10 + seen.length))
    clock.runUntil(20)
    expect(seen).toEqual([50, 101, 102, 203])
    expect(clock.now).toBe(20)
  })

  test('keeps thousands of events in time order', () => {
    const clock = new VirtualClock()
    const rng = seeded(3)
    const seen: number[] = []
    for (let count = 0; count < 5_000; count++) clock.at(Math.floor(rng() * 500), () => seen.push(clock.now))
    clock.runUntil(500)
    expect(seen).toEqual(seen.toSorted((a, b) => a - b))
    expect(seen.length).toBe(5_000)
  })
})

describe('a simulated mesh', () => {
  const settling = 10_000

  /** A mesh at peace: so many roots, each with one child. */
  function settled(roots: number, joining: Joining = 'invitation'): Simulation {
    const simulation = new Simulation({ seed: 7, joining })
    for (let index = 0; index < roots; index++) {
      const root = simulation.startRoot(`r${index}`)
      simulation.startChild(`r${index}.child`, root)
    }
    simulation.clock.runUntil(settling)
    return simulation
  }

  /** Milliseconds until something holds everywhere, in steps of 10. */
  function timeUntil(simulation: Simulation, holds: () => boolean): number {
    const from = simulation.now
    while (!holds() && simulation.now < from + 60_000) simulation.clock.runUntil(simulation.now + 10)
    return simulation.now - from
  }

  test('roots that start at the same moment have one arbiter within two seconds', () => {
    const simulation = new Simulation({ seed: 8 })
    for (let index = 0; index < 8; index++) simulation.startRoot(`r${index}`)
    expect(timeUntil(simulation, () => settledBreaches(simulation).length === 0)).toBeLessThan(2_000)
  })

  test('a new name is visible everywhere within 300 ms', () => {
    const simulation = settled(16)
    const root = simulation.roots()[5]
    if (root === undefined) throw new Error('no root')
    const child = simulation.startChild('newcomer', root)
    expect(
      timeUntil(simulation, () =>
        simulation.running().every(({ core }) => core.registry.find(child.name).length === 1),
      ),
    ).toBeLessThan(300)
  })

  test('a killed root and its child are out of every registry within half a second', () => {
    const simulation = settled(16)
    const victim = simulation.roots()[3]
    if (victim === undefined) throw new Error('no root')
    simulation.crash(victim)
    const gone = () =>
      simulation
        .running()
        .every(
          ({ core }) =>
            core.registry.get(victim.id) === undefined && core.registry.get(`${victim.id}.child`) === undefined,
        )
    expect(timeUntil(simulation, gone)).toBeLessThan(500)
  })

  test.each([16, 40])('of %i roots, one that receives no gossip learns of a kill within a second', (roots) => {
    const simulation = settled(roots, 'machine')
    const [deaf, ...others] = simulation.roots()
    const victim = others.find(
      ({ id, core }) => deaf?.links.has(id) === false && core.election.leadership === undefined,
    )
    if (deaf === undefined || victim === undefined) throw new Error('all are neighbours')
    const give = simulation.give.bind(simulation)
    simulation.give = (actor, input) => {
      if (actor !== deaf || input.type !== 'message' || input.via !== 'gossip') give(actor, input)
    }
    simulation.crash(victim)
    expect(timeUntil(simulation, () => deaf.core.registry.get(victim.id) === undefined)).toBeLessThan(1_000)
  })

  test.each([2, 3, 8, 16])('of %i roots on one machine, all know a new arbiter within 1.2 s of a kill', (roots) => {
    const simulation = settled(roots, 'machine')
    const victim = simulation.roots().find(({ core }) => core.election.leadership !== undefined)
    if (victim === undefined) throw new Error('no arbiter')
    simulation.crash(victim)
    simulation.clock.runUntil(simulation.now + 205)
    const known = () =>
      simulation.running().every(({ core }) => {
        const token = arbiterOf(core)
        return token !== null && token.peerId !== victim.id
      })
    expect(timeUntil(simulation, known)).toBeLessThan(1_000)
  })

  test('merges again after its halves declared each other dead', () => {
    const simulation = settled(6)
    const mend = partition(simulation, () => 0.5, 0)
    simulation.clock.runUntil(simulation.now + 3_000)
    const roots = simulation.roots()
    for (const accuser of roots) {
      for (const link of accuser.links.values()) {
        if (!simulation.network.open(link.a.place, link.b.place)) simulation.breakLink(link)
      }
    }
    for (const accuser of roots) {
      for (const { id, place } of roots) {
        if (!simulation.network.open(accuser.place, place)) {
          simulation.clock.after(2_000, () => simulation.give(accuser, { type: 'lookupFailed', peerId: id }))
        }
      }
    }
    simulation.clock.runUntil(simulation.now + 10_000)
    const rulers = () => simulation.roots().filter(({ core }) => core.election.leadership !== undefined).length
    expect(rulers()).toBe(1)
    mend?.()
    expect(timeUntil(simulation, () => settledBreaches(simulation).length === 0)).toBeLessThan(20_000)
  })

  test.each([5, 16, 60])('of %i roots, one that receives nothing drops all others at once', (roots) => {
    const simulation = settled(roots)
    const [deaf] = simulation.roots()
    if (deaf === undefined) throw new Error('no root')
    const { max } = simulation.profile.suspicion
    simulation.network.disturb({ weather: (from, to) => (from !== to && to === deaf.place ? cut : undefined) })
    const child = simulation.get(`${deaf.id}.child`)
    const shown = () => deaf.core.registry.rootCount
    expect(timeUntil(simulation, () => shown() < roots)).toBeGreaterThan(2 * max)
    expect(timeUntil(simulation, () => shown() === 1)).toBe(0)
    expect(simulation.now).toBeLessThan(settling + 2 * max + 2_000)
    expect(timeUntil(simulation, () => child?.core.registry.rootCount === 1)).toBeLessThan(500)
    // it may be the one that is wrong: nobody else heard its opinion
    const others = simulation.roots().filter((root) => root !== deaf)
    expect(others.every(({ core }) => core.registry.rootCount === roots - 1)).toBe(true)
  })

  test('merges after a partition that outlasts tombstones, without reviving dead roots', () => {
    const simulation = settled(10)
    const roots = simulation.roots()
    const left = new Set(roots.slice(0, 5).map(({ place }) => place))
    const halves: Disturbance = { weather: (from, to) => (left.has(from) === left.has(to) ? undefined : cut) }
    simulation.network.disturb(halves)
    simulation.clock.runUntil(simulation.now + 5_000)
    for (const [index, silently] of [
      [1, false],
      [7, true],
    ] as const) {
      const victim = roots[index]
      if (victim !== undefined) simulation.crash(victim, silently)
    }
    simulation.clock.runUntil(simulation.now + 1.2 * simulation.profile.tombstoneTtl)
    expect(simulation.running().every(({ core }) => core.registry.ended === 0)).toBe(true)
    simulation.network.mend(halves)
    expect(timeUntil(simulation, () => settledBreaches(simulation).length === 0)).toBeLessThan(5_000)
  })

  test('sends only probes, the arbiter’s heartbeats and occasional digests when idle', () => {
    const simulation = settled(12)
    const before = simulation.messages
    simulation.clock.runUntil(simulation.now + 60_000)
    // 6 probes and acks of 12 roots and 4 beats and 4 acknowledgements each half second, and 2 messages for each of 24
    // actors every 5 s
    expect(simulation.messages - before).toBeLessThan(
      1.05 * ((60 / 0.5) * 12 * 12 + (60 / 0.5) * 8 + (60 / 5) * 2 * 24),
    )
  })

  test('one root’s false death verdict does not spread, and is corrected within a second', () => {
    const simulation = settled(24)
    const [, accused, ...others] = simulation.roots()
    const mistaken = others.find((root) => accused !== undefined && !root.links.has(accused.id))
    if (accused === undefined || mistaken === undefined) throw new Error('all are neighbours')
    const { inc, rev } = accused.core.registry.get(accused.id) ?? { inc: 0, rev: 0 }
    const end = { peerId: accused.id, inc, rev, state: 'dead', by: others[5]?.id ?? '', age: 0 } as const
    const message = { type: 'facts', facts: [{ kind: 'end', end }], claim: null } as const
    const from = [...mistaken.links.keys()].find((id) => simulation.get(id)?.parent === undefined) ?? ''
    simulation.give(mistaken, { type: 'message', from, via: 'gossip', message })
    accused.edits++
    simulation.give(accused, { type: 'changed' })
    const shows = ({ core }: SimulatedActor): boolean => core.registry.get(accused.id) !== undefined
    const rest = simulation.roots().filter((root) => root !== mistaken)
    let hidden = 0
    const seen = timeUntil(simulation, () => {
      hidden += rest.filter((root) => !shows(root)).length
      return shows(mistaken)
    })
    expect({ seen: seen > 0 && seen < 1_000, hidden }).toEqual({ seen: true, hidden: 0 })
  })

  test('an actor that leaves is removed without a death verdict', () => {
    const simulation = settled(4)
    const leaver = simulation.roots()[2]
    if (leaver === undefined) throw new Error('no root')
    simulation.give(leaver, { type: 'leave' })
    simulation.clock.runUntil(simulation.now + 1_000)
    for (const { core } of simulation.running()) {
      expect(core.registry.tombstone(leaver.id)?.state).toBe('left')
      expect(core.counters.verdicts).toBe(0)
    }
  })
})
