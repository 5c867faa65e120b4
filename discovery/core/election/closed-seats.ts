import { setNewest } from '../../../node/async/bounded.ts'
import type { ActorRecord } from '../../records/record.ts'
import type { Change } from '../registry/change.ts'
import type { RollNews } from '../state/election-messages.ts'
import { rootsOf, seatOf } from '../state/machines.ts'
import { hasSeat, type Seat, seatsOf } from '../state/roll.ts'
import type { CoreState, Moment, Step } from '../state/state.ts'

/*
 * A founding needs every seat of the last roll, unless that seat is gone. Silence never shows that. These do:
 *
 * - Another seat answers in its place, so its machine has lost the file.
 * - It was in the memory of a process that has ended.
 * - The seeds name all electors, and it has left or closed its connections. If they still name it, a founding needs an
 *   answer from its address anyway. A firewall can close connections too, so the seeds get time to show that it lives.
 */

/** How long DNS may repeat an old answer. @limit Discovery */
export const DNS_CACHE_MS = 30_000
/** A connection that ends after a longer silence may have been aborted on this side. */
const CLOSE_SILENCE_MS = 5_000

/** Notes that a root has closed a direct connection. @param heardAt when its last message arrived */
export function noteClosed({ state, now }: Step, { peerId, seat }: ActorRecord, heardAt: number): void {
  if (seat !== undefined && now - heardAt < CLOSE_SILENCE_MS && !state.liveness.suspicions.has(peerId))
    markClosed(state, seat.id, now)
}

/** Follows a change to a root, after the index of machines has. */
export function noteSeatChange({ state, now }: Step, change: Change): void {
  const { closedAt } = state.election
  const { id = '' } = change.record.seat ?? {}
  const isLast = change.type === 'down' && isAbsent(state, id)
  if (isLast && change.why === 'left') markClosed(state, id, now - DNS_CACHE_MS)
  // A connection that was closed long before a verdict was not its cause.
  else if (!isLast || now - (closedAt.get(id) ?? now) > state.profile.hiddenTtl) closedAt.delete(id)
}

/** Whether a founding can do without a seat. The time counts until the last look-up, since DNS may have failed since. */
export function isGone(step: Moment, seat: Seat): boolean {
  const { state, now } = step
  const askedAt = state.election.seeds?.askedAt ?? now
  return isAbsent(state, seat.id) && closedFor({ state, now: askedAt }, seat) >= DNS_CACHE_MS
}

export function closedSeats(step: Step): RollNews['closed'] {
  const absent = seatsOf(step.state.election.roll).filter(({ id }) => isAbsent(step.state, id))
  const closed = absent.map((seat) => ({ id: seat.id, ago: Math.floor(Math.min(closedFor(step, seat), DNS_CACHE_MS)) }))
  return closed.filter(({ ago }) => ago >= 0)
}

export function mergeClosed({ state, now }: Step, closed: NonNullable<RollNews['closed']>): void {
  const { roll, closedAt } = state.election
  for (const { id, ago } of closed)
    if (hasSeat(roll, id) && isAbsent(state, id) && now - ago < (closedAt.get(id) ?? Infinity))
      setNewest(closedAt, id, now - ago, state.limits.exited)
}

function isAbsent(state: CoreState, id: string): boolean {
  return rootsOf(state, id).length === 0
}

function markClosed({ election, limits }: CoreState, id: string, at: number): void {
  if (election.roll?.isNamed === true) setNewest(election.closedAt, id, at, limits.exited)
}

/** Milliseconds since a seat has closed; -Infinity if it may only be silent. */
function closedFor({ state, now }: Moment, seat: Seat): number {
  const hasEnded = state.exitedRoots.has(seat.id) || state.registry.tombstone(seat.id)?.state === 'left'
  if (hasEnded || isReplaced(state, seat)) return Infinity
  return now - (state.election.closedAt.get(seat.id) ?? Infinity)
}

function isReplaced(state: CoreState, { name, at }: Seat): boolean {
  const { quorum, registry, election, seat } = state
  if (quorum !== undefined) return registry.find(name).some((root) => root.seat !== undefined)
  const isAnswered = (peerId = ''): boolean => registry.get(peerId)?.seat !== undefined
  if (election.seeds !== undefined)
    return election.seeds.addresses.some(({ address, peerId }) => at.includes(address) && isAnswered(peerId))
  // Machines at several sites can have one private address, so a machine trusts its own only for the only seat.
  const isOnlySeat = seatsOf(election.roll).length === 1
  if (!isOnlySeat || seat === undefined || seat.found.stored.roll !== undefined) return false
  return seatOf(state, seat.id).at.some((address) => at.includes(address))
}
