import { holderOf, ownSeat, seatOf } from '../state/electorate.ts'
import type { Heartbeat } from '../state/election-messages.ts'
import type { Leadership } from '../state/election-state.ts'
import { setTimer, ownRecord, send } from '../state/state.ts'
import type { CoreState, Turn } from '../state/state.ts'
import { majority } from '../state/token.ts'
import type { Token } from '../state/token.ts'
import { sameStrings } from '../registry/version.ts'

/*
 * The arbiter sends heartbeats, and leads while a majority of its committee acknowledges them (Raft's CheckQuorum). Its
 * lease runs from sending a heartbeat and the followers' promises from receiving it, so the promises always end later.
 *
 * The committee changes as roots come and go. New members may still be bound to another arbiter, so a new committee
 * sustains the lease only after its majority has acknowledged. Until then the old one does, for at most two leases.
 * Without this rule, two arbiters led one committee in simulation. A new committee also waits while it contains a
 * previous arbiter that was declared dead and may still hold a lease.
 */

/** The fraction by which an arbiter shortens its lease, to allow for clock drift. */
export const CLOCK_MARGIN = 0.01

/** Starts leading. Votes count as acknowledgements from the time that they were requested. */
export function beginLeadership(
  turn: Turn,
  token: Token,
  committee: readonly string[],
  votes: ReadonlySet<string>,
  askedAt: number,
  former: Leadership['former'],
): Leadership {
  const leadership: Leadership = {
    token,
    committee,
    pending: undefined,
    unsettledSince: undefined,
    heartbeat: 0,
    sentAt: new Map(),
    acked: new Map([...votes].map((member) => [member, askedAt])),
    leaseUntil: 0,
    former,
  }
  sendHeartbeat(turn, leadership)
  return leadership
}

/** Sends a heartbeat to the committee and schedules the next. */
export function sendHeartbeat(turn: Turn, leadership: Leadership): void {
  const { state, now } = turn
  leadership.heartbeat++
  leadership.sentAt.set(leadership.heartbeat, now)
  leadership.sentAt.delete(leadership.heartbeat - state.limits.heartbeats)
  const own = ownRecord(state).peerId
  const beat = { type: 'beat', token: leadership.token, beat: leadership.heartbeat, ...sideOf(state) } as const
  for (const seat of membersOf(leadership)) {
    const to = holderOf(state, seat)
    if (to !== undefined && to !== own) send(turn, to, beat)
  }
  measureLease(turn, leadership)
  setTimer(turn, 'beat', now + state.profile.heartbeat)
}

export function onAcknowledged(turn: Turn, leadership: Leadership, from: string, beat: number): void {
  const sentAt = leadership.sentAt.get(beat)
  const member = seatOf(turn.state, [...membersOf(leadership)], from)
  if (member === undefined) turn.state.counters.foreignVotes++
  if (sentAt === undefined || member === undefined) return
  leadership.acked.set(member, Math.max(sentAt, leadership.acked.get(member) ?? sentAt))
  confirm(turn, leadership)
  measureLease(turn, leadership)
}

/** Handles a change of committee. */
export function reviewCommittee(turn: Turn, leadership: Leadership, committee: readonly string[]): void {
  if (sameStrings(committee, leadership.committee)) {
    leadership.pending = undefined
    leadership.unsettledSince = undefined
  } else if (leadership.pending === undefined || !sameStrings(committee, leadership.pending.committee)) {
    leadership.pending = { committee, since: turn.now }
    leadership.unsettledSince ??= turn.now
    confirm(turn, leadership)
    sendHeartbeat(turn, leadership)
  }
  const members = membersOf(leadership)
  for (const member of leadership.acked.keys()) if (!members.has(member)) leadership.acked.delete(member)
  measureLease(turn, leadership)
}

function confirm(turn: Turn, leadership: Leadership): void {
  const { pending } = leadership
  if (pending === undefined) return
  const own = ownSeat(turn.state)
  let agreed = 0
  for (const member of pending.committee) {
    if (member === own || (leadership.acked.get(member) ?? -Infinity) >= pending.since) agreed++
  }
  if (agreed < majority(pending.committee.length) || mayStillLead(turn, leadership.former, pending.committee)) return
  leadership.committee = pending.committee
  leadership.pending = undefined
  leadership.unsettledSince = undefined
}

/** Whether the previous arbiter is back in the committee and its lease may still be valid. */
function mayStillLead({ now }: Turn, former: Leadership['former'], committee: readonly string[]): boolean {
  return former !== undefined && now < former.until && committee.includes(former.peerId)
}

/** The lease runs from the last heartbeat that a majority, including the arbiter, acknowledged. */
function measureLease(turn: Turn, leadership: Leadership): void {
  const { state, now } = turn
  const { lease } = state.profile
  const own = ownSeat(state)
  const times = leadership.committee.map((member) =>
    member === own ? now : (leadership.acked.get(member) ?? -Infinity),
  )
  times.sort((a, b) => b - a)
  const decisive = times[majority(leadership.committee.length) - 1] ?? -Infinity
  leadership.leaseUntil =
    Math.min(decisive, (leadership.unsettledSince ?? Infinity) + lease) + lease * (1 - CLOCK_MARGIN)
  if (!state.timers.has('lease') && leadership.leaseUntil > now) setTimer(turn, 'lease', leadership.leaseUntil)
}

/** The leader claim's fields that every heartbeat carries. */
function sideOf({ election: { claim } }: CoreState): Pick<Heartbeat, 'electorate' | 'standing'> {
  return {
    ...(claim?.electorate === undefined ? {} : { electorate: claim.electorate }),
    ...(claim?.standing === undefined ? {} : { standing: claim.standing }),
  }
}

function membersOf({ committee, pending }: Leadership): ReadonlySet<string> {
  return new Set([...committee, ...(pending?.committee ?? [])])
}
