// Which seats the arbiter wants. Safety does not rest on this choice, but for the rule of a named roll.
import type { Leadership } from '../state/election-state.ts'
import { holderOf, isReachable, machinesWhere, namedMachines, rootsOf, seatOf, stayersOf } from '../state/machines.ts'
import type { Quorum } from '../state/quorum.ts'
import { hasSeat, isSameRoll, MAX_SEATS, type Seat } from '../state/roll.ts'
import type { CoreState, Step } from '../state/state.ts'
import { isGone } from './closed-seats.ts'

/** A silent seat that no machine can replace stays for this many leases, since it may be restarting. @limit Discovery */
const SILENT_SEAT_LEASES = 2

/** The machines that get heartbeats although they have no seat, because the roll has room for them. */
export function nominate(step: Step, leadership: Leadership): string[] {
  const { state } = step
  const { roll } = leadership
  if (state.quorum !== undefined)
    return roll.seats.flatMap((seat) => (holderOf(state, seat.id) === undefined ? namesakeOf(state, seat) : []))
  const mayVote = eligibility(state, leadership)
  if (roll.seats.filter(({ id }) => mayVote(id) && answers(step, leadership, id)).length >= MAX_SEATS) return []
  return machinesWhere(state, (id) => !hasSeat(roll, id) && mayVote(id)).slice(0, MAX_SEATS)
}

/**
 * One, three or five machines that have a port, answer and stay: this one first, then those that sit. Undefined while an
 * arbiter that wants no seat waits for a machine to answer.
 */
export function chooseSeats(step: Step, leadership: Leadership, own: string): readonly Seat[] | undefined {
  const { state, now } = step
  const { roll, nominees, acked, since } = leadership
  const hasStored = (id: string): boolean => isSameRoll(roll, acked.get(id)?.stored)
  const ready = nominees.filter((id) => answers(step, leadership, id) && hasStored(id))
  if (state.quorum !== undefined) return chooseDeclared(state, state.quorum, roll.seats, ready)
  const mayVote = eligibility(state, leadership)
  const sitting = roll.seats.map(({ id }) => id).filter(mayVote)
  const rankOf = (id: string): number => (id === own ? 0 : hasStored(id) ? 1 : 2)
  const answering = sitting.filter((id) => answers(step, leadership, id)).sort((a, b) => rankOf(a) - rankOf(b))
  const able = [...answering, ...ready.filter(mayVote)]
  if (able.length === 0) return sitting.length + nominees.length > 0 ? undefined : [seatOf(state, own)]
  const isLate = (seat: Seat): boolean =>
    !able.includes(seat.id) &&
    (holderOf(state, seat.id) === undefined ? !isGone(step, seat) : mayVote(seat.id)) &&
    now < Math.max(acked.get(seat.id)?.sentAt ?? since, since) + SILENT_SEAT_LEASES * state.profile.lease
  const seats = [...able.map((id) => seatOf(state, id)), ...roll.seats.filter(isLate)]
  const odd = seats.length - 1 + (seats.length % 2)
  return seats.slice(0, Math.min(MAX_SEATS, odd, 2 * able.length - 1))
}

/** Whether a seat has acknowledged a heartbeat within a lease, and is still in the mesh. */
function answers({ state, now }: Step, { acked }: Leadership, id: string): boolean {
  return now < (acked.get(id)?.sentAt ?? -Infinity) + state.profile.lease && holderOf(state, id) !== undefined
}

/** Returns a test of whether a machine may have a seat. A leaving arbiter also takes a pod that DNS does not list yet. */
function eligibility(state: CoreState, { roll }: Leadership): (id: string) => boolean {
  if (!roll.isNamed) return (id) => isReachable(state, id)
  const own = state.seat?.id ?? ''
  const named = new Set([own, ...namedMachines(state)])
  const says = (id: string, join: string): boolean => rootsOf(state, id).some(({ seat }) => seat?.join === join)
  const isListed = (id: string): boolean => isReachable(state, id) && (named.has(id) || says(id, 'own'))
  const hasNobody = stayersOf(state, own).length === 0 && !state.election.machines.keys().some(isListed)
  return hasNobody ? (id) => isReachable(state, id) && says(id, 'late') : isListed
}

/** Declared electors keep their seats. One that has lost its file gets its seat back under the new id. */
function chooseDeclared(state: CoreState, { size }: Quorum, seats: readonly Seat[], ready: readonly string[]): Seat[] {
  return seats.slice(0, size).map((seat) => {
    const [id] = holderOf(state, seat.id) === undefined ? namesakeOf(state, seat) : []
    return id !== undefined && ready.includes(id) ? seatOf(state, id) : seat
  })
}

function namesakeOf({ registry }: CoreState, { name }: Seat): string[] {
  return registry
    .find(name)
    .flatMap(({ seat }) => seat?.id ?? [])
    .slice(-1)
}
