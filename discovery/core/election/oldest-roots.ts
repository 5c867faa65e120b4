import type { RollCall } from '../state/election-messages.ts'
import type { Electorate, Leadership } from '../state/election-state.ts'
import { electorateOfClaims } from '../state/electorate.ts'
import { hasSeat, type Roll, seatsOf } from '../state/roll.ts'
import { type CoreState, ownRecord, send, setTimerBy, type Step } from '../state/state.ts'
import { sameStrings } from '../registry/version.ts'
import { startPreVote } from './candidacy.ts'
import { arbiterOf } from './follow-leader.ts'
import { newRoll } from './founding.ts'
import { sendHeartbeat } from './leadership.ts'
import { holdsSeat } from './seat.ts'
import { stepDown } from './step-down.ts'

/*
 * The last release has no roll. Its electors are the five oldest roots that a candidate sees, so each side of a partition
 * elects an arbiter. A mesh keeps that committee until its last such root is gone. The committee's arbiter then writes the
 * first roll, since a founding could wait for a host that was retired long ago.
 *
 * Declared electors need no committee: their vote files give them a first roll, whose seats are their names.
 */

/** Decides whether the oldest roots elect. */
export function reviewMode(state: CoreState): void {
  const { election, quorum } = state
  if (quorum !== undefined) return
  if (election.roll?.isLone === true && election.olderRoots.size > 0) election.roll = undefined
  election.hasCommittee ||= election.olderRoots.size > 0
  if (election.roll !== undefined) election.hasCommittee = false
}

/** The committee, if this root may stand in it now. */
export function committeeToAsk(state: CoreState): Electorate | undefined {
  const roll = committeeOf(state)
  // A root that was cut off first checks whether its mesh has an arbiter.
  return hasSeat(roll, ownRecord(state).peerId) && state.sample === undefined ? { kind: 'committee', roll } : undefined
}

export function committeeOf({ registry, profile }: CoreState): Roll {
  const seats = registry.oldestRoots().map(({ peerId, name }) => ({ id: peerId, name, at: [] }))
  return { term: 0, serial: 0, seats, isNamed: false, profile: profile.name }
}

/** Whether this root may vote for a candidate that knows no roll, and does not found one. */
export function mayVoteInCommittee({ state }: Step, candidate: string): boolean {
  const { election, quorum, registry, seat } = state
  // Only a seat from a vote file of the last release knows all votes that were cast under its name.
  if (quorum !== undefined)
    return seat?.id === ownRecord(state).name && hasSeat(election.roll, registry.get(candidate)?.name)
  election.hasCommittee = election.roll === undefined
  return election.hasCommittee && hasSeat(committeeOf(state), candidate)
}

/** The roots of the last release can elect one of their own beside a roll. Its electors then leave that one in office. */
export function followsOlderArbiter(state: CoreState): boolean {
  return state.quorum === undefined && state.election.olderRoots.has(arbiterOf(state)?.peerId ?? '')
}

/** The committee's arbiter writes the first roll, or is elected again by a committee that has changed. */
export function reviewCommittee(step: Step, leadership: Leadership): void {
  const { state, now } = step
  const { election, seat, profile } = state
  const roll = committeeOf(state)
  if (!election.hasCommittee || !hasSeat(roll, leadership.token.peerId)) return stepDown(step)
  if (election.olderRoots.size === 0 && seat !== undefined && holdsSeat(step)) return writeFirstRoll(step, leadership)
  const isCurrent = sameStrings(idsOf(roll), idsOf(leadership.roll))
  leadership.outdatedSince = isCurrent ? undefined : (leadership.outdatedSince ?? now)
  leadership.nominees = isCurrent ? [] : idsOf(roll)
  if (leadership.outdatedSince === undefined) return
  if (now >= leadership.outdatedSince + profile.lease) return stepDown(step)
  setTimerBy(step, 'seat', now + profile.ballot)
  if (election.candidacy === undefined && !state.timers.has('election')) startPreVote(step, { kind: 'committee', roll })
}

function writeFirstRoll(step: Step, leadership: Leadership): void {
  const { election, seat } = step.state
  const { term } = leadership.roll
  // Each side of a partition may write a first roll in this term. One of them must count as the newer.
  const serial = Math.floor(step.rng() * 2 ** 32)
  leadership.roll = { ...newRoll(step.state, [seat!.id]), term, serial, profile: leadership.longest.name }
  leadership.isCommittee = false
  leadership.nominees = []
  election.roll = leadership.roll
  step.review = true
  sendHeartbeat(step, leadership)
}

/** Tells a declared elector of the last release, which has lost its file, the names of the electors and the term. */
export function onRollCall(step: Step, from: string, { inc }: RollCall): void {
  const { election, quorum } = step.state
  const roll = quorum?.electors ?? election.roll?.seats.map(({ name }) => name).sort() ?? null
  const settled = election.roll !== undefined
  send(step, from, { type: 'roll', inc, roll, settled, term: election.term, ...electorateOfClaims(step.state) })
}

function idsOf(roll: Roll): string[] {
  return seatsOf(roll).map(({ id }) => id)
}
