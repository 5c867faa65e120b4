// What an operator does when the faults are over.
import { mayVote } from '../../discovery/arbiter/arbiter-options.ts'
import { isNewer, isQuorum, seatsOf } from '../../discovery/core/state/roll.ts'
import type { Roll } from '../../discovery/core/state/roll.ts'
import type { SimulatedActor } from './actor.ts'
import type { Place } from './places.ts'
import type { Simulation } from './simulation.ts'

/** Starts the machines again that an election may need. The others stay down, so that their ends must be noticed. */
export function restartElectors(simulation: Simulation): void {
  for (const root of simulation.endedRoots().reverse()) {
    const isNeeded =
      simulation.quorum === undefined ? isMachineMissed(simulation, root.place) : isMissed(simulation, root)
    if (isNeeded) simulation.startRoot(root.id)
  }
  const hasPod = simulation.places.all.some(({ isNamed, isDeleted }) => isNamed && !isDeleted)
  if (simulation.places.joining === 'dns' && !hasPod) simulation.startRoot(`last${simulation.lives}`)
}

/** Whether the newest roll has lost its majority for good. Only a founding or a reset can then bring an arbiter. */
export function hasLostMajority(simulation: Simulation): boolean {
  const existing = new Set(simulation.disks.seats.map(({ id }) => id))
  const newest = knownRolls(simulation).reduce<Roll | undefined>((a, b) => (isNewer(b, a) ? b : a), undefined)
  return newest !== undefined && !isQuorum(newest, (id) => existing.has(id))
}

/** Runs `greenroom arbiter --reset` on a machine with a port. */
export function reset(simulation: Simulation): void {
  const roots = simulation.roots()
  const root = roots.find(({ place }) => place.isNamed) ?? roots[0]
  if (root !== undefined) simulation.give(root, { type: 'reset' })
}

function isMachineMissed(simulation: Simulation, place: Place): boolean {
  if (place.isDeleted) return false
  if (place.isNamed) return simulation.listenerOn(place) === undefined
  if (simulation.rootsOn(place).length > 0) return false
  const id = simulation.disks.read(place)?.id
  return place.index === 0 || knownRolls(simulation).some((roll) => seatsOf(roll).some((seat) => seat.id === id))
}

/** Of a declared size, only the rolls tell who the electors are. */
function isMissed(simulation: Simulation, { name }: SimulatedActor): boolean {
  const { electors, size } = simulation.quorum!
  if (simulation.roots().some((root) => root.name === name) || !mayVote(electors ?? size, name)) return false
  const names = knownRolls(simulation).flatMap((roll) => seatsOf(roll).map((seat) => seat.name))
  return electors !== undefined || names.length === 0 || names.includes(name)
}

function knownRolls(simulation: Simulation): Roll[] {
  const keepers = [...simulation.disks.seats, ...simulation.roots().map(({ core }) => core.election)]
  return keepers.flatMap(({ roll }) => roll ?? [])
}
