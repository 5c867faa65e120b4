// Faults of whole machines and their disks. They keep to the assumption that `join` names every elector that still runs.
import { seatsOf } from '../../../discovery/core/state/roll.ts'
import type { SimulatedActor } from '../actor.ts'
import { ownerOf } from '../disks.ts'
import type { Place } from '../places.ts'
import { between, pick, shuffled, wholeBetween } from '../rng.ts'
import type { Rng } from '../rng.ts'
import type { Simulation } from '../simulation.ts'
import type { Fault } from './fault.ts'
import { joinStorm, newId, newRoot, restartLater } from './process-faults.ts'

/** How the roots of a machine end. */
export type Ending = 'leave' | 'kill' | 'powerLoss'

/** Roots on one machine at most. */
const mostSiblings = 4

/** A further program starts on a machine. */
export const sibling: Fault = (simulation, rng) => {
  const place = victimOf(simulation, rng)?.place
  if (place === undefined || place.isDeleted || simulation.quorum !== undefined) return undefined
  if (simulation.rootsOn(place).length < mostSiblings) simulation.startRoot(newId(rng, 'sibling'), { place })
  return undefined
}

/** One machine or several stop, in any way, and most come back. */
export const reboot: Fault = (simulation, rng) => {
  const ending = pick(rng, ['leave', 'kill', 'powerLoss'] as const)!
  for (const place of someMachines(simulation, rng)) {
    const roots = simulation.rootsOn(place)
    endMachine(simulation, place, ending)
    const after = between(rng, 0, pick(rng, [0.3, 3, 10])! * simulation.profile.lease)
    if (rng() < 0.8) for (const root of roots) restartLater(simulation, root, after)
  }
  return undefined
}

/** Pods are deleted for good and others start, in either order. Only a mesh that is joined by DNS has pods. */
export const replacePods = replacing(['leave', 'leave', 'kill', 'powerLoss'])

/** The same, but every pod stops in order. */
export const rollOut = replacing(['leave'])

/** A machine, or a declared elector, comes back without its files. */
export const diskLost: Fault = (simulation, rng) => {
  const victim = victimOf(simulation, rng)
  if (victim === undefined || !mayLoseFiles(simulation, victim)) return undefined
  endMachine(simulation, victim.place, 'kill')
  simulation.disks.wipe(ownerOf(victim))
  restartLater(simulation, victim, between(rng, 5, 3_000))
  return undefined
}

/** A disk is full for a while: nothing can be kept. */
export const fullDisk: Fault = (simulation, rng) => {
  const victim = victimOf(simulation, rng)
  return victim === undefined ? undefined : simulation.disks.fill(victim.place)
}

/** Some disks take up to a lease for each flush. */
export const slowDisks: Fault = (simulation, rng) => {
  const slowDown = (place: Place) => simulation.disks.slowDown(place, between(rng, 0, simulation.profile.lease))
  const ends = someMachines(simulation, rng).map(slowDown)
  return () => {
    for (const end of ends) end()
  }
}

export function endMachine(simulation: Simulation, place: Place, ending: Ending): void {
  for (const root of simulation.rootsOn(place)) {
    if (ending === 'leave') simulation.give(root, { type: 'leave' })
    else simulation.crash(root, ending === 'powerLoss')
  }
}

export function deletePod(simulation: Simulation, place: Place, ending: Ending): void {
  endMachine(simulation, place, ending)
  simulation.deletePod(place)
}

function replacing(endings: readonly Ending[]): Fault {
  return (simulation, rng) => {
    if (simulation.places.joining !== 'dns') return undefined
    const ending = pick(rng, endings)!
    const old = someMachines(simulation, rng)
    const soon = (): number => (rng() < 0.5 ? 0 : between(rng, 0, 3 * simulation.profile.lease))
    simulation.clock.after(soon(), () => {
      for (const place of old) deletePod(simulation, place, ending)
    })
    const start = old.length > 3 ? joinStorm : newRoot
    simulation.clock.after(soon(), () => start(simulation, rng, 0))
    return undefined
  }
}

function mayLoseFiles(simulation: Simulation, { place }: SimulatedActor): boolean {
  const { quorum, places, dnsCacheMs } = simulation
  if (quorum !== undefined) return areAllElectorsThere(simulation)
  // An old answer may list only this pod, and not the electors that have started since.
  if (places.joining === 'dns') return dnsCacheMs === 0
  // Any other first machine would found a second mesh.
  return places.join.length > 2 || (place.index > 0 && !place.isNamed)
}

/** Declared electors promise one vote a term only if the others can tell one that has lost its file. */
function areAllElectorsThere(simulation: Simulation): boolean {
  const roll = simulation.roots().find((root) => simulation.isArbiter(root))?.core.election.roll
  const running = new Set(simulation.roots().map(({ core }) => core.seat?.id))
  return seatsOf(roll).length >= 3 && seatsOf(roll).every(({ id }) => running.has(id))
}

/** The arbiter is chosen more often than others. */
function victimOf(simulation: Simulation, rng: Rng): SimulatedActor | undefined {
  const roots = simulation.roots()
  return (rng() < 0.4 ? roots.find((root) => simulation.isArbiter(root)) : undefined) ?? pick(rng, roots)
}

/** One machine, some, or all. */
function someMachines(simulation: Simulation, rng: Rng): Place[] {
  const victim = victimOf(simulation, rng)
  const places = [...new Set([victim ?? [], shuffled(rng, simulation.roots())].flat().map(({ place }) => place))]
  return places.slice(0, pick(rng, [1, 1, wholeBetween(rng, 1, places.length), places.length]))
}
