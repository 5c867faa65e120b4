import { shorterProfile, type Profile } from '../../records/profile.ts'
import type { HeartbeatAck } from '../state/election-messages.ts'
import type { Acknowledgement, Candidacy, Leadership } from '../state/election-state.ts'
import { electorateOfClaims } from '../state/electorate.ts'
import { holderOf } from '../state/machines.ts'
import { profileNamed, shortestProfileWith } from '../state/peer-profiles.ts'
import { hasSeat, isQuorum, isSameRoll, seatsOf } from '../state/roll.ts'
import { setTimer, setTimerBy, ownRecord, send, type CoreState, type Step } from '../state/state.ts'
import type { Token } from '../state/token.ts'
import { holdsSeat } from './seat.ts'

/*
 * The arbiter sends heartbeats, and leads while a quorum of its roll acknowledges them (Raft's CheckQuorum). Its lease
 * runs from sending a heartbeat and the followers' promises from receiving it, so the promises always end later.
 */

/** Tolerated difference in clock rates. @limit Internal */
// An arbiter shortens its lease by this fraction.
export const CLOCK_MARGIN = 0.01

/** Starts leading. Votes count as acknowledgements from the time that they were requested. */
export function beginLeadership(step: Step, token: Token, candidacy: Candidacy): void {
  const { state, now } = step
  const { election } = state
  const { kind, granted, sentAt, longest, offset } = candidacy
  const roll = { ...candidacy.roll, term: token.term + offset, serial: 0 }
  if (kind !== 'committee') election.roll = roll
  election.leadership = {
    token,
    offset,
    since: now,
    isFirst: election.claim === undefined && hadNoArbiter(state, candidacy),
    isContinued: election.leadership !== undefined,
    roll,
    settled: candidacy.roll,
    isCommittee: kind === 'committee',
    outdatedSince: undefined,
    nominees: [],
    hasTestedDisks: false,
    metAt: undefined,
    heartbeat: 0,
    sentAt: new Map(),
    asked: new Set(),
    acked: new Map([...granted].map((id) => [id, { sentAt, profile: profileWith(state, id) }])),
    leaseUntil: 0,
    shortest: state.profile,
    longest,
  }
  election.claim = { token, held: true, ...electorateOfClaims(state) }
  sendHeartbeat(step, election.leadership)
}

/** Declared electors that have met know that from their files. A machine that has no ties to others sees all its roots. */
function hadNoArbiter({ quorum, claims }: CoreState, { term, roll }: Candidacy): boolean {
  if (quorum !== undefined) return term === 1 && (!claims.mayHaveRival || quorum.size > 1)
  return !claims.mayHaveRival && (term === 1 || seatsOf(roll).length === 1)
}

/** Sends a heartbeat to the electors and the nominees, and schedules the next. */
export function sendHeartbeat(step: Step, leadership: Leadership): void {
  const { state, now } = step
  const { token, roll, acked, asked, isCommittee } = leadership
  const beat = ++leadership.heartbeat
  leadership.sentAt.set(beat, now)
  leadership.sentAt.delete(beat - state.limits.heartbeats)
  const own = isCommittee ? token.peerId : holdsSeat(step) && state.seat?.id
  if (typeof own === 'string') acked.set(own, { sentAt: now, profile: state.profile })
  asked.clear()
  for (const [id, to] of membersOf(state, leadership)) {
    const news = isCommittee || isSameRoll(roll, acked.get(id)?.stored) ? {} : { roll }
    if (state.links.has(to)) asked.add(to)
    send(step, to, { type: 'beat', token, beat, ...electorateOfClaims(state), ...news })
  }
  const electors = seatsOf(roll).flatMap(({ id }) => holderOf(state, id)?.peerId ?? [])
  const allowed = profileNamed(state, leadership.settled.profile)
  leadership.shortest = shorterProfile(shortestProfileWith(state, electors), allowed)
  measureLease(step, leadership)
  setTimer(step, 'beat', now + leadership.shortest.heartbeat)
}

/** Sends a heartbeat at once if a member has become reachable since the last. */
export function greetNewMembers(step: Step, leadership: Leadership): void {
  const isNew = (peerId: string): boolean => step.state.links.has(peerId) && !leadership.asked.has(peerId)
  if (membersOf(step.state, leadership).values().some(isNew)) sendHeartbeat(step, leadership)
}

export function onAcknowledged(step: Step, leadership: Leadership, id: string, ack: HeartbeatAck): void {
  const { state } = step
  const { roll, nominees, acked, token } = leadership
  const sentAt = leadership.sentAt.get(ack.beat)
  if (!hasSeat(roll, id) && !nominees.includes(id)) return
  if (sentAt === undefined || sentAt < (acked.get(id)?.sentAt ?? sentAt)) return
  // A seat that has voted in a later term may help to elect a root that lacks this roll.
  const stored = (ack.voted ?? 0) > token.term ? undefined : ack.stored
  acked.set(id, { sentAt, profile: profileWith(state, id), stored })
  measureLease(step, leadership)
}

/** The lease lasts while a quorum is bound by its promises. */
function measureLease(step: Step, leadership: Leadership): void {
  const { now } = step
  const { roll, acked } = leadership
  const endOf = (ack: Acknowledgement | undefined): number =>
    ack === undefined ? -Infinity : ack.sentAt + ack.profile.lease * (1 - CLOCK_MARGIN)
  for (const [id, ack] of acked) {
    const end = endOf(ack)
    if (end > leadership.leaseUntil && isQuorum(roll, (other) => endOf(acked.get(other)) >= end))
      leadership.leaseUntil = end
    // The member may no longer be in the registry.
    if (now < end && hasSeat(roll, id)) leadership.shortest = shorterProfile(leadership.shortest, ack.profile)
  }
  if (now < leadership.leaseUntil) setTimerBy(step, 'lease', leadership.leaseUntil)
}

/** By seat: the other roots that get heartbeats. */
export function membersOf(state: CoreState, { roll, nominees }: Leadership): Map<string, string> {
  const members = new Map<string, string>()
  for (const id of [...seatsOf(roll).map((seat) => seat.id), ...nominees]) {
    const peerId = holderOf(state, id)?.peerId
    if (peerId !== undefined && peerId !== ownRecord(state).peerId) members.set(id, peerId)
  }
  return members
}

function profileWith(state: CoreState, id: string): Profile {
  // A seat without a holder has an unknown profile.
  return shortestProfileWith(state, [holderOf(state, id)?.peerId ?? ''])
}
