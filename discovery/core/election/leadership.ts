import { holderOf, ownSeat, seatOf } from '../state/electorate.ts'
import type { Beat } from '../state/election-messages.ts'
import type { Reign } from '../state/election-state.ts'
import { arm, ownRecord, send } from '../state/state.ts'
import type { CoreState, Turn } from '../state/state.ts'
import { majority } from '../state/token.ts'
import type { Token } from '../state/token.ts'
import { sameTexts } from '../registry/version.ts'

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
export function beginReign(
  turn: Turn,
  token: Token,
  committee: readonly string[],
  votes: ReadonlySet<string>,
  askedAt: number,
  former: Reign['former'],
): Reign {
  const reign: Reign = {
    token,
    committee,
    coming: undefined,
    unsettledSince: undefined,
    beat: 0,
    sentAt: new Map(),
    acked: new Map([...votes].map((member) => [member, askedAt])),
    leaseUntil: 0,
    former,
  }
  beatNow(turn, reign)
  return reign
}

/** Sends a heartbeat to the committee and schedules the next. */
export function beatNow(turn: Turn, reign: Reign): void {
  const { state, now } = turn
  reign.beat++
  reign.sentAt.set(reign.beat, now)
  reign.sentAt.delete(reign.beat - state.limits.beats)
  const own = ownRecord(state).peerId
  const beat = { type: 'beat', token: reign.token, beat: reign.beat, ...sideOf(state) } as const
  for (const seat of membersOf(reign)) {
    const to = holderOf(state, seat)
    if (to !== undefined && to !== own) send(turn, to, beat)
  }
  measureLease(turn, reign)
  arm(turn, 'beat', now + state.profile.beat)
}

export function onAcknowledged(turn: Turn, reign: Reign, from: string, beat: number): void {
  const sentAt = reign.sentAt.get(beat)
  const member = seatOf(turn.state, [...membersOf(reign)], from)
  if (member === undefined) turn.state.counters.foreignVotes++
  if (sentAt === undefined || member === undefined) return
  reign.acked.set(member, Math.max(sentAt, reign.acked.get(member) ?? sentAt))
  confirm(turn, reign)
  measureLease(turn, reign)
}

/** Handles a change of committee. */
export function reviewReign(turn: Turn, reign: Reign, committee: readonly string[]): void {
  if (sameTexts(committee, reign.committee)) {
    reign.coming = undefined
    reign.unsettledSince = undefined
  } else if (reign.coming === undefined || !sameTexts(committee, reign.coming.committee)) {
    reign.coming = { committee, since: turn.now }
    reign.unsettledSince ??= turn.now
    confirm(turn, reign)
    beatNow(turn, reign)
  }
  const members = membersOf(reign)
  for (const member of reign.acked.keys()) if (!members.has(member)) reign.acked.delete(member)
  measureLease(turn, reign)
}

function confirm(turn: Turn, reign: Reign): void {
  const { coming } = reign
  if (coming === undefined) return
  const own = ownSeat(turn.state)
  let agreed = 0
  for (const member of coming.committee) {
    if (member === own || (reign.acked.get(member) ?? -Infinity) >= coming.since) agreed++
  }
  if (agreed < majority(coming.committee.length) || mayRule(turn, reign.former, coming.committee)) return
  reign.committee = coming.committee
  reign.coming = undefined
  reign.unsettledSince = undefined
}

/** Whether the previous arbiter is back in the committee and its lease may still be valid. */
function mayRule({ now }: Turn, former: Reign['former'], committee: readonly string[]): boolean {
  return former !== undefined && now < former.until && committee.includes(former.peerId)
}

/** The lease runs from the last heartbeat that a majority, including the arbiter, acknowledged. */
function measureLease(turn: Turn, reign: Reign): void {
  const { state, now } = turn
  const { lease } = state.profile
  const own = ownSeat(state)
  const times = reign.committee.map((member) => (member === own ? now : (reign.acked.get(member) ?? -Infinity)))
  times.sort((a, b) => b - a)
  const decisive = times[majority(reign.committee.length) - 1] ?? -Infinity
  reign.leaseUntil = Math.min(decisive, (reign.unsettledSince ?? Infinity) + lease) + lease * (1 - CLOCK_MARGIN)
  if (!state.timers.has('lease') && reign.leaseUntil > now) arm(turn, 'lease', reign.leaseUntil)
}

/** The leader claim's fields that every heartbeat carries. */
function sideOf({ election: { claim } }: CoreState): Pick<Beat, 'electorate' | 'standing'> {
  return {
    ...(claim?.electorate === undefined ? {} : { electorate: claim.electorate }),
    ...(claim?.standing === undefined ? {} : { standing: claim.standing }),
  }
}

function membersOf({ committee, coming }: Reign): ReadonlySet<string> {
  return new Set([...committee, ...(coming?.committee ?? [])])
}
