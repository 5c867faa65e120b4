import { expect, test } from 'vitest'
import { holds } from '../../discovery/core/leases/claims.ts'
import type { SimulatedActor } from './actor.ts'
import { Simulation } from './simulation.ts'

/** A mesh of laptops without a port, which have elected one of them. */
function meshOfLaptops(count: number): [Simulation, SimulatedActor] {
  const simulation = new Simulation({ seed: 7, network: 'lan', isRelayed: (name) => name.includes('laptop') })
  const laptops = Array.from({ length: count }, (_, index) => simulation.startRoot(`laptop${index}`))
  simulation.clock.runUntil(15_000)
  return [simulation, laptops[0]!]
}

function arbitersOf(simulation: Simulation): string[] {
  return simulation.roots().flatMap(({ id, core }) => (core.election.leadership === undefined ? [] : [id]))
}

test.each([1, 2, 4])('a host that joins %i laptops takes over in one election, and claims stay', (count) => {
  const [simulation, laptop] = meshOfLaptops(count)
  simulation.give(laptop, { type: 'claim', id: 1, name: 'crown' })
  const { elections } = simulation
  simulation.startRoot('host')
  simulation.clock.runUntil(18_000)
  expect(arbitersOf(simulation)).toEqual(['host'])
  simulation.clock.runUntil(80_000)
  expect([arbitersOf(simulation), simulation.elections]).toEqual([['host'], elections + 1])
  expect(holds(laptop.core, 1, laptop.localTime(simulation.now))).toBe(true)
})

test('another host, not an older laptop, succeeds a host that has crashed', () => {
  const [simulation] = meshOfLaptops(3)
  const first = simulation.startRoot('host1')
  simulation.clock.runUntil(18_000)
  simulation.startRoot('host2')
  simulation.startRoot('host3')
  simulation.clock.runUntil(22_000)
  const { elections } = simulation
  simulation.crash(first)
  simulation.clock.runUntil(40_000)
  expect([arbitersOf(simulation), simulation.elections]).toEqual([[expect.stringMatching(/^host[23]$/)], elections + 1])
})

test('a root with a port on the same machine changes nothing', () => {
  const [simulation, { place }] = meshOfLaptops(1)
  const { elections } = simulation
  simulation.startRoot('host', { place })
  simulation.clock.runUntil(40_000)
  expect([arbitersOf(simulation), simulation.elections]).toEqual([['laptop0'], elections])
})
