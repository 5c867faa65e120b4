import { describe, expect, test } from 'vitest'
import { type FencingToken, fencingToken } from '../../discovery/arbiter/fencing-token.ts'
import type { SimulatedActor } from './actor.ts'
import { deletePod } from './faults/machine-faults.ts'
import type { Place } from './places.ts'
import { Simulation } from './simulation.ts'

const YEAR = 365 * 24 * 3_600_000
const SETTLING = 8_000
let lastId = 0

function placeWithClock(simulation: Simulation, name: string, offset: number): Place {
  return Object.assign(simulation.places.get(name, simulation.now), { offset })
}

function pass(simulation: Simulation, ms: number): void {
  simulation.clock.runUntil(simulation.now + ms)
}

/** Claims a name, releases it, and returns its token. */
function tokenOf(simulation: Simulation, actor: SimulatedActor): FencingToken {
  const id = ++lastId
  simulation.give(actor, { type: 'claim', id, name: 'crown' })
  const fence = () => actor.core.claims.own.get(id)?.fence
  for (let ms = 0; fence() === undefined && ms < 30_000; ms++) pass(simulation, 1)
  const token = fencingToken(fence()!)
  simulation.give(actor, { type: 'unclaim', ids: [id] })
  return token
}

function expectRising(...tokens: FencingToken[]): void {
  const orders = tokens.map(({ order }) => order)
  expect(orders).toEqual([...new Set(orders)].toSorted())
  expect(tokens.every(({ term }) => Number.isSafeInteger(term))).toBe(true)
}

describe('fencing tokens rise', () => {
  test('after many quick elections, when all roots are replaced at once', () => {
    const simulation = new Simulation({ seed: 1, joining: 'dns' })
    const roots = Array.from({ length: 12 }, (_, index) => simulation.startRoot(`r${index}`))
    pass(simulation, SETTLING)
    const tokens: FencingToken[] = []
    for (let left = roots.length; left > 1; left--) {
      const arbiter = simulation.roots().find(({ core }) => core.election.leadership !== undefined)!
      tokens.push(tokenOf(simulation, arbiter))
      deletePod(simulation, arbiter.place, 'leave')
      pass(simulation, 1_000)
    }
    for (const { place } of simulation.roots()) deletePod(simulation, place, 'kill')
    expectRising(...tokens, tokenOf(simulation, simulation.startRoot('new')))
  })

  test.each([-50 * YEAR, YEAR])('after a later arbiter whose clock is wrong by %d ms', (wrongBy) => {
    const simulation = new Simulation({ seed: 2, joining: 'dns' })
    const first = simulation.startRoot('first')
    pass(simulation, 1_000)
    const odd = simulation.startRoot('odd', { place: placeWithClock(simulation, 'odd', wrongBy) })
    pass(simulation, SETTLING)
    const before = tokenOf(simulation, first)
    deletePod(simulation, first.place, 'leave')
    pass(simulation, 1_000)
    const during = tokenOf(simulation, odd)
    deletePod(simulation, odd.place, 'kill')
    expectRising(before, during, tokenOf(simulation, simulation.startRoot('new')))
  })

  test.each([-53 * YEAR, 20_000 * YEAR])('in a mesh that began with a clock wrong by %d ms', (wrongBy) => {
    const simulation = new Simulation({ seed: 3, laws: [] })
    const odd = simulation.startRoot('odd', { place: placeWithClock(simulation, 'odd', wrongBy) })
    const before = tokenOf(simulation, odd)
    const next = simulation.startRoot('next')
    pass(simulation, SETTLING)
    simulation.give(odd, { type: 'leave' })
    const withoutOffset = fencingToken({ term: 2 ** 30, inc: 2 ** 47, peerId: 'z', serial: 9, offset: 0 })
    expectRising(withoutOffset, before, tokenOf(simulation, next))
  })

  test('when declared electors restart with their files and a clock that was set back', () => {
    const quorum = ['a', 'b', 'c']
    const simulation = new Simulation({ seed: 4, quorum })
    const [a] = quorum.map((name) => simulation.startRoot(name, { name }))
    const before = tokenOf(simulation, a!)
    pass(simulation, 1_000)
    for (const root of simulation.roots()) simulation.crash(root)
    const [b] = ['b', 'c'].map((name) =>
      simulation.startRoot(`${name}2`, { name, place: placeWithClock(simulation, name, -YEAR) }),
    )
    expectRising(before, tokenOf(simulation, b!))
  })

  test('when declared electors are replaced without their files', () => {
    const simulations = [0, 1].map(() => new Simulation({ seed: 5, quorum: 3 }))
    const tokens = simulations.map((simulation, index) => {
      pass(simulation, index * 60_000)
      const [root] = ['a', 'b', 'c'].map((name) => simulation.startRoot(`${name}${1 - index}`))
      return tokenOf(simulation, root!)
    })
    expect(tokens[1]!.term).toBeGreaterThan(tokens[0]!.term + 50_000)
  })
})
