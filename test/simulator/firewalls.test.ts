import { expect, test } from 'vitest'
import type { SimulatedActor } from './actor.ts'
import { cut } from './network.ts'
import { settledBreaches } from './settled.ts'
import { Simulation } from './simulation.ts'

/** Roots that know each other only by their seeds, as on different machines. */
function settled(roots: number): Simulation {
  const simulation = new Simulation({ seed: 3, profile: 'lan', seeds: 1 })
  for (let index = 0; index < roots; index++) simulation.startRoot(`r${index}`)
  simulation.clock.runUntil(20_000)
  expect(settledBreaches(simulation)).toEqual([])
  return simulation
}

/** Rejects all packets between two roots. Returns the function that ends this. */
function reject(simulation: Simulation, a: SimulatedActor, b: SimulatedActor): () => void {
  const refuses = (from: unknown, to: unknown) =>
    (from === a.place && to === b.place) || (from === b.place && to === a.place)
  const firewall = { weather: (from: unknown, to: unknown) => (refuses(from, to) ? cut : undefined), refuses }
  simulation.network.disturb(firewall)
  simulation.breakLink(a.links.get(b.id)!)
  return () => simulation.network.mend(firewall)
}

test('two roots whose firewall rejects each other declare each other dead once at most', () => {
  const simulation = settled(5)
  const [, , , a, b] = simulation.roots()
  reject(simulation, a!, b!)
  simulation.clock.runUntil(simulation.now + 120_000)
  for (const { core } of simulation.roots()) {
    expect(core.counters.verdicts).toBeLessThanOrEqual(1)
    expect(core.registry.rootCount).toBe(5)
  }
})

test('two roots meet again after a firewall has rejected them for ten minutes', () => {
  const simulation = settled(2)
  const [a, b] = simulation.roots()
  const mend = reject(simulation, a!, b!)
  simulation.clock.runUntil(simulation.now + 600_000)
  expect(simulation.roots().map(({ core }) => core.registry.rootCount)).toEqual([1, 1])
  mend()
  simulation.clock.runUntil(simulation.now + 30_000)
  expect(settledBreaches(simulation)).toEqual([])
})
