import type { Leadership } from '../state/election-state.ts'
import { holderOf, stayersOf } from '../state/machines.ts'
import { profileNamed } from '../state/peer-profiles.ts'
import { hasSeat, isQuorum, isSameRoll, type Roll, type Seat } from '../state/roll.ts'
import { send, type Step } from '../state/state.ts'
import { sameStrings } from '../registry/version.ts'
import { chooseSeats } from './choose-seats.ts'
import { isAlias, isNamedBySeeds } from './founding.ts'
import { sendHeartbeat } from './leadership.ts'
import { publishRoll } from './learn-roll.ts'
import { storedRoll } from './seat.ts'

/*
 * The arbiter changes its roll by Raft's joint consensus. A change first needs majorities of both the old and the new
 * seats, and then one of the new. Each step begins only when a quorum has stored the last, and the first step of a term
 * is to store the roll again in that term.
 */

/** Takes the next steps towards the roll that the arbiter wants. Returns whether it has that roll. */
export function reviewRoll(step: Step, leadership: Leadership, own: string): boolean {
  for (;;) {
    const { roll } = leadership
    if (!isStored(step, leadership, own)) return false
    if (roll.before !== undefined || roll.isFounding === true) {
      changeRoll(step, leadership, { before: undefined, isFounding: undefined })
      continue
    }
    if (leadership.settled !== roll) publishRoll(step)
    leadership.settled = roll
    dismissLeavers(step, leadership)
    const change = nextChange(step, leadership, own)
    if (typeof change === 'boolean') return change
    changeRoll(step, leadership, change)
  }
}

function isStored({ state }: Step, { roll, acked }: Leadership, own: string): boolean {
  return isQuorum(roll, (id) => isSameRoll(roll, id === own ? storedRoll(state) : acked.get(id)?.stored))
}

/** True if nothing is to change, and false if that is not known yet. */
function nextChange(step: Step, leadership: Leadership, own: string): Partial<Roll> | boolean {
  const { state, now } = step
  const { roll, since } = leadership
  const { election, profile, quorum } = state
  // An elector of the last release stores no roll.
  if (quorum !== undefined && election.olderRoots.size > 0) return true
  // The electors that have not voted get time to answer.
  const isEarly = now < since + profile.heartbeat && roll.seats.some(({ id }) => !leadership.acked.has(id))
  if (isEarly && election.retiringSince === undefined) return false
  const chosen = chooseSeats(step, leadership, own)
  const seats = chosen ?? roll.seats
  if (!idsOf(seats).includes(own) && !leadership.hasTestedDisks) {
    // A disk may have filled up since the last change. An empty change shows who can store the next.
    leadership.hasTestedDisks = true
    return {}
  }
  if (!sameStrings(idsOf(seats), idsOf(roll.seats))) return { seats, before: roll.seats, isLone: undefined }
  if (!sameStrings(addressesOf(seats), addressesOf(roll.seats))) return { seats }
  if (roll.isNamed ? isAlias(state) : isNamedBySeeds(state)) return { isNamed: !roll.isNamed }
  if (roll.isLone === true && hasOutwaitedRivals(step, leadership)) return { isLone: undefined }
  const { lease, claimLease } = profileNamed(state, roll.profile)
  const mayGrantOwn = profile.lease > lease || now >= since + lease + claimLease
  return roll.profile !== profile.name && mayGrantOwn ? { profile: profile.name } : chosen !== undefined
}

/** Whether a lone founder has been among other machines for so long that they would have told it of another roll. */
function hasOutwaitedRivals({ state, now }: Step, leadership: Leadership): boolean {
  if (state.election.machines.size > 1) leadership.metAt ??= now
  const { metAt = Infinity } = leadership
  return now >= Math.max(metAt + state.profile.lease, state.claims.table?.openAt ?? Infinity)
}

function changeRoll(step: Step, leadership: Leadership, change: Partial<Roll>): void {
  leadership.roll = { ...leadership.roll, ...change, serial: leadership.roll.serial + 1 }
  step.state.election.roll = leadership.roll
  step.review = true
  sendHeartbeat(step, leadership)
}

/** Tells each machine that is leaving, and has no seat now, that it will not get one. */
function dismissLeavers(step: Step, { roll, acked }: Leadership): void {
  for (const id of acked.keys()) {
    if (hasSeat(roll, id) || stayersOf(step.state, id).length > 0) continue
    acked.delete(id)
    const to = holderOf(step.state, id)?.peerId ?? ''
    send(step, to, { type: 'facts', facts: [], claim: null, roll, isDismissed: true })
  }
}

function idsOf(seats: readonly Seat[]): string[] {
  return seats.map(({ id }) => id).sort()
}

function addressesOf(seats: readonly Seat[]): string[] {
  return seats.flatMap(({ name, at }) => [name, ...at]).sort()
}
