import { longerProfile } from '../../records/profile.ts'
import { electorateOfClaims } from '../state/electorate.ts'
import { holderOf, isReachable, machinesWhere, namedMachines, rootsOf, seatOf } from '../state/machines.ts'
import { profileNamed } from '../state/peer-profiles.ts'
import { MAX_ELECTORS } from '../state/quorum.ts'
import { MAX_SEATS, type Roll, type Seat, seatsOf } from '../state/roll.ts'
import type { CoreState, Moment } from '../state/state.ts'
import { isGone } from './closed-seats.ts'

/*
 * Without a majority of a roll, everybody is enough, as in the bootstrap of Akka Cluster. A founding needs a yes from
 * each address of the seeds, from each seat of the newest roll that a founder knows, and from the oldest machines in
 * sight. A founder that follows an arbiter, or knows a newer roll, says no.
 *
 * This assumes that the seeds name every elector that still runs. No rule can know of a mesh that nobody has heard of.
 */

/** Who must agree to a founding, and who of them is not in the mesh. */
export interface Founding {
  /** Seats, this machine's first. */
  readonly founders: readonly string[]
  /** Addresses of seeds, or names of declared electors. */
  readonly silentSeeds: readonly string[]
  readonly missingSeats: readonly Seat[]
  /** How many more founders a declared size needs. */
  readonly lacking: number
}

export function planFounding(step: Moment, own: string): Founding {
  const { state } = step
  const { quorum, election } = state
  const seeds = seedsOf(state)
  const seats = seatsOf(election.roll).filter((seat) => !isGone(step, seat))
  const isPresent = ({ id }: Seat): boolean => holderOf(state, id) !== undefined
  const counts = (id: string): boolean => quorum !== undefined || isReachable(state, id)
  const inSight = quorum?.electors === undefined ? machinesWhere(state, counts).slice(0, MAX_ELECTORS) : []
  const seated = seats.filter(isPresent).map(({ id }) => id)
  const founders = [...new Set([own, ...seated, ...inSight, ...seeds.flatMap(({ id }) => id ?? [])])]
  return {
    founders,
    silentSeeds: seeds.flatMap(({ seed, id }) => (id === undefined ? [seed] : [])),
    missingSeats: seats.filter((seat) => !isPresent(seat)),
    lacking: Math.max(0, (quorum?.size ?? 0) - founders.length),
  }
}

export function isComplete({ silentSeeds, missingSeats, lacking }: Founding): boolean {
  return silentSeeds.length + missingSeats.length + lacking === 0
}

/** Whether this root may lead a founding without a voter's word. */
export function mayFound(state: CoreState, own: string): boolean {
  const { election, quorum, seat } = state
  if (quorum?.electors !== undefined) return true
  // The machines that it has met may have a roll, or run the last release.
  const hasStrayed = election.hasMet && seat?.stored.roll === undefined && election.machines.size === 1
  if (election.isInvited || hasStrayed) return false
  if (election.seeds !== undefined) return namedMachines(state).includes(own)
  return election.roll?.isNamed !== true && rootsOf(state, own).every((root) => root.seat?.join === 'none')
}

/** The head starts that this root gives to other founders; undefined if it does not try. */
export function rankOfFounder(state: CoreState, own: string, founding: Founding): number | undefined {
  const { seeds, isInvited } = state.election
  const isEntitled = mayFound(state, own)
  // Another root's seeds may name this one.
  if (!isEntitled && (isInvited || seeds === undefined || !isReachable(state, own))) return undefined
  const rivals = isEntitled && seeds !== undefined ? [own, ...namedMachines(state)] : founding.founders
  const rank = Math.max(0, machinesWhere(state, (id) => rivals.includes(id)).indexOf(own))
  if (rank < MAX_SEATS) return rank
  return isEntitled && seeds === undefined ? MAX_SEATS : undefined
}

/** Whether this root's seeds name a candidate, and lead only to its founders. */
export function vouchesFor(state: CoreState, candidate: string, founders: readonly string[]): boolean {
  const ids = seedsOf(state).map(({ id = '' }) => id)
  return ids.includes(state.registry.get(candidate)?.seat?.id ?? 'none') && ids.every((id) => founders.includes(id))
}

/** A first roll of these seats. An election gives it its term. */
export function newRoll(state: CoreState, ids: readonly string[]): Roll {
  const { election, profile, seat } = state
  const last = election.roll ?? seat?.stored.roll
  return {
    term: 0,
    serial: 0,
    seats: ids.map((id) => seatOf(state, id)),
    isNamed: isNamedBySeeds(state),
    profile: longerProfile(profile, profileNamed(state, last?.profile ?? profile.name)).name,
    ...electorateOfClaims(state),
  }
}

/** Whether this root's seeds are meant to name all electors, and do name its machine. */
export function isNamedBySeeds(state: CoreState): boolean {
  const { quorum, election, seat } = state
  const isNamed = election.seeds?.nameAll === true && namedMachines(state).includes(seat?.id ?? '')
  return quorum === undefined && isNamed && !isAlias(state)
}

/** Whether the seeds are only a way in, like one host's address, because they leave out a machine with a port. */
export function isAlias(state: CoreState): boolean {
  const { seeds, roll, machines } = state.election
  const named = namedMachines(state)
  // A host that restarts must not lose its seat, so only a named roll waits for late DNS.
  const listed = roll?.isNamed === false ? ['own'] : ['own', 'late']
  const isLeftOut = (id: string): boolean =>
    !named.includes(id) && isReachable(state, id) && !rootsOf(state, id).some(({ seat }) => listed.includes(seat!.join))
  return seeds?.mayBeAlias === true && machines.keys().some(isLeftOut)
}

/** Each seed, with the seat that answers there. The names of declared electors take the place of addresses. */
function seedsOf({ quorum, election, registry }: CoreState): { seed: string; id: string | undefined }[] {
  if (quorum?.electors !== undefined)
    return quorum.electors.map((seed) => ({ seed, id: registry.find(seed).findLast(({ seat }) => seat)?.seat?.id }))
  const addresses = election.seeds?.addresses ?? []
  return addresses.map(({ address, peerId = '' }) => ({ seed: address, id: registry.get(peerId)?.seat?.id }))
}
