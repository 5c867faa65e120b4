import { faults } from './faults/all.ts'
import { DRAWN_JOININGS } from './places.ts'
import { rootName } from './plan.ts'
import type { Electorate } from './plan.ts'
import { between, pick, seeded, shuffled, wholeBetween } from './rng.ts'
import type { Rng } from './rng.ts'
import { Scene } from './scene.ts'
import type { OlderCore, SimulationOptions } from './simulation-options.ts'
import type { Simulation } from './simulation.ts'

const SPLITS = ['partition', 'isolation', 'muteArbiter', 'pausedArbiter'] as const

/**
 * Upgrades a mesh of the last release, one root at a time and in any order, and leaves it in peace. Declared electors are
 * split meanwhile. An elastic mesh is split only afterwards, since the last release does not withstand that.
 */
export function upgrade(
  seed: number,
  electorate: Electorate,
  older: OlderCore,
  more: Partial<SimulationOptions> = {},
): Simulation {
  const rng = seeded(seed ^ 0x0b6)
  const size = wholeBetween(rng, electorate === 'quorum' ? 3 : 1, 7)
  const scene = new Scene(size, { seed, older, ...optionsOf(electorate, size, rng), ...more })
  const { simulation } = scene
  const { lease } = simulation.profile
  for (const old of shuffled(rng, scene.others())) {
    if (electorate === 'quorum') split(simulation, rng)
    if (rng() < 0.7) simulation.give(old, { type: 'leave' })
    else simulation.crash(old)
    scene.until(() => !old.running)
    scene.wait(between(rng, 0, lease))
    // Its machine's address book has the others.
    const peers = scene.others().map(({ id, address }) => ({ peerId: id, addrs: [address], eager: true }))
    const next = simulation.startRoot(`new ${old.id}`, { place: old.place, name: old.name, peers, isUpgraded: true })
    scene.until(() => next.core.joined)
    scene.wait(between(rng, 0, pick(rng, [1, 10])! * lease))
  }
  scene.until(() => scene.arbiters[0]?.core.election.roll !== undefined)
  scene.wait(3 * lease)
  split(simulation, rng)
  scene.wait(30 * lease)
  scene.until(() => scene.contenders.workers.length === 1)
  scene.contenders.close()
  scene.wait(lease)
  return simulation
}

function optionsOf(electorate: Electorate, size: number, rng: Rng): Omit<SimulationOptions, 'seed'> {
  if (electorate === 'elastic') return { joining: pick(rng, DRAWN_JOININGS), listed: Math.min(3, size) }
  const quorum = Array.from({ length: size < 5 ? 3 : 5 }, (_, index) => rootName(`r${index}`))
  return { quorum, profile: 'wan', mixed: true }
}

function split(simulation: Simulation, rng: Rng): void {
  const lasts = between(rng, 1, 10) * simulation.profile.lease
  const end = faults[pick(rng, SPLITS)!].fault(simulation, rng, lasts)
  if (end !== undefined) simulation.clock.after(lasts, end)
}
