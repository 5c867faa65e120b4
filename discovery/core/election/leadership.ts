import { shorterProfile, type Profile } from '../../records/profile.ts'
import { shortestProfileWith } from '../state/peer-profiles.ts'
import { holderOf, ownSeat, seatOf } from '../state/electorate.ts'
import type { Heartbeat } from '../state/election-messages.ts'
import type { Candidacy, Leadership } from '../state/election-state.ts'
import { setTimer, setTimerBy, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import { majority, type Token } from '../state/token.ts'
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

/** Tolerated difference in clock rates. @limit Internal */
// An arbiter shortens its lease by this fraction.
export const CLOCK_MARGIN = 0.01

/** Starts leading. Votes count as acknowledgements from the time that they were requested. */
export function beginLeadership(
  step: Step,
  token: Token,
  { committee, granted, sentAt, longest, offset }: Candidacy,
  former: Leadership['former'],
): Leadership {
  const { state } = step
  const leadership: Leadership = {
    token,
    offset,
    committee,
    pending: undefined,
    unsettledSince: undefined,
    heartbeat: 0,
    sentAt: new Map(),
    acked: new Map([...granted].map((seat) => [seat, { sentAt, profile: profileWith(state, seat) }])),
    leaseUntil: 0,
    shortest: state.profile,
    longest,
    former,
  }
  sendHeartbeat(step, leadership)
  return leadership
}

/** Sends a heartbeat to the committee and schedules the next. */
export function sendHeartbeat(step: Step, leadership: Leadership): void {
  const { state, now } = step
  leadership.heartbeat++
  leadership.sentAt.set(leadership.heartbeat, now)
  leadership.sentAt.delete(leadership.heartbeat - state.limits.heartbeats)
  const own = ownRecord(state).peerId
  const members = peersOf(state, membersOf(leadership))
  const beat = { type: 'beat', token: leadership.token, beat: leadership.heartbeat, ...sideOf(state) } as const
  for (const to of members) if (to !== own) send(step, to, beat)
  leadership.shortest = shortestProfileWith(state, members)
  measureLease(step, leadership)
  setTimer(step, 'beat', now + leadership.shortest.heartbeat)
}

export function onAcknowledged(step: Step, leadership: Leadership, from: string, beat: number): void {
  const sentAt = leadership.sentAt.get(beat)
  const member = seatOf(step.state, [...membersOf(leadership)], from)
  if (member === undefined) step.state.counters.foreignVotes++
  if (sentAt === undefined || member === undefined) return
  const latest = Math.max(sentAt, leadership.acked.get(member)?.sentAt ?? sentAt)
  leadership.acked.set(member, { sentAt: latest, profile: profileWith(step.state, member) })
  confirm(step, leadership)
  measureLease(step, leadership)
}

/** Handles a change of committee. */
export function reviewCommittee(step: Step, leadership: Leadership, committee: readonly string[]): void {
  if (sameStrings(committee, leadership.committee)) {
    leadership.pending = undefined
    leadership.unsettledSince = undefined
  } else if (leadership.pending === undefined || !sameStrings(committee, leadership.pending.committee)) {
    leadership.pending = { committee, since: step.now }
    leadership.unsettledSince ??= step.now
    confirm(step, leadership)
    sendHeartbeat(step, leadership)
  }
  const members = membersOf(leadership)
  for (const member of leadership.acked.keys()) if (!members.has(member)) leadership.acked.delete(member)
  measureLease(step, leadership)
}

function confirm(step: Step, leadership: Leadership): void {
  const { pending } = leadership
  if (pending === undefined) return
  const own = ownSeat(step.state)
  let agreed = 0
  for (const member of pending.committee) {
    if (member === own || (leadership.acked.get(member)?.sentAt ?? -Infinity) >= pending.since) agreed++
  }
  if (agreed < majority(pending.committee.length) || mayStillLead(step, leadership.former, pending.committee)) return
  leadership.committee = pending.committee
  leadership.pending = undefined
  leadership.unsettledSince = undefined
}

/** Whether the previous arbiter is back in the committee and its lease may still be valid. */
function mayStillLead({ now }: Step, former: Leadership['former'], committee: readonly string[]): boolean {
  return former !== undefined && now < former.until && committee.includes(former.peerId)
}

/** The lease lasts while a majority, including the arbiter, is bound by its promises. */
function measureLease(step: Step, leadership: Leadership): void {
  const { state, now } = step
  const { lease } = state.profile
  const own = ownSeat(state)
  const endOf = (sentAt: number, profile: Profile): number => sentAt + profile.lease * (1 - CLOCK_MARGIN)
  const ends = leadership.committee.map((member) => {
    if (member === own) return endOf(now, state.profile)
    const ack = leadership.acked.get(member)
    if (ack === undefined) return -Infinity
    // The member may no longer be in the registry.
    if (now < endOf(ack.sentAt, ack.profile)) leadership.shortest = shorterProfile(leadership.shortest, ack.profile)
    return endOf(ack.sentAt, ack.profile)
  })
  ends.sort((a, b) => b - a)
  const decisive = ends[majority(leadership.committee.length) - 1] ?? -Infinity
  const leaseUntil = Math.min(decisive, endOf((leadership.unsettledSince ?? Infinity) + lease, state.profile))
  leadership.leaseUntil = leaseUntil
  if (now < leaseUntil) setTimerBy(step, 'lease', leaseUntil)
}

function profileWith(state: CoreState, seat: string): Profile {
  // A seat without a holder has an unknown profile.
  return shortestProfileWith(state, [holderOf(state, seat) ?? ''])
}

function peersOf(state: CoreState, seats: Iterable<string>): string[] {
  return [...seats].flatMap((seat) => holderOf(state, seat) ?? [])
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
