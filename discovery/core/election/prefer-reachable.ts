import { backoffMs } from '../../../node/async/backoff.ts'
import { isExternalAddress, isRelayed } from '../../../node/network/connections/multiaddrs.ts'
import type { ActorRecord } from '../../records/record.ts'
import type { Leadership } from '../state/election-state.ts'
import { holderOf, ownSeat } from '../state/electorate.ts'
import { ownRecord, type CoreState, type Step } from '../state/state.ts'

/*
 * Every claimant needs a route to the arbiter. So a root without a port gives way to a committee member on another
 * machine that has one: it stands later, and hands over if it is the arbiter. A root with a port never gives way, so the
 * role does not move back. The committee and the votes stay as they are.
 */

/** The number of head starts that this root gives to others before it stands. */
export function rankOf(state: CoreState, committee: readonly string[]): number {
  const rank = Math.max(0, committee.indexOf(ownSeat(state)))
  // The last arbiter may still be linked, although it has fallen silent.
  const former = state.election.claim?.token.peerId
  const givesWay = reachableSeats(state, committee).some((seat) => holderOf(state, seat) !== former)
  return givesWay ? committee.length + rank : rank
}

/** The root that this arbiter should hand over to now, if any. */
export function reachableSuccessor({ state, now }: Step, leadership: Leadership): string | undefined {
  const { election, claims, profile } = state
  // Before that, the successor would have to begin the grace period anew.
  const knowsAllHolders = claims.table !== undefined && now >= Math.max(claims.table.openAt, claims.table.clearAt)
  if (!knowsAllHolders || leadership.pending !== undefined || election.candidacy !== undefined) return undefined
  // A successor that fails each time must not cause a stream of elections.
  const { count, at } = election.gaveWay
  if (now < at + backoffMs(count, 2 * profile.claimLease, profile.tombstoneTtl)) return undefined
  const answers = (seat: string): boolean => now - (leadership.acked.get(seat)?.sentAt ?? -Infinity) < profile.lease / 2
  const seat = reachableSeats(state, leadership.committee).find(answers)
  return seat === undefined ? undefined : holderOf(state, seat)
}

/** The seats that this root gives way to. */
function reachableSeats(state: CoreState, committee: readonly string[]): string[] {
  if (hasPort(ownRecord(state))) return []
  return committee.filter((seat) => {
    const record = state.registry.get(holderOf(state, seat) ?? '')
    return record !== undefined && hasPort(record) && state.links.get(record.peerId)?.isRemote === true
  })
}

function hasPort({ addrs }: ActorRecord): boolean {
  return addrs.some((address) => isExternalAddress(address) && !isRelayed(address))
}
