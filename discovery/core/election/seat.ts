import { longerProfile } from '../../records/profile.ts'
import type { ActorRecord } from '../../records/record.ts'
import { heirsOf } from '../state/electorate.ts'
import { hasPort, holderOf, namedMachines } from '../state/machines.ts'
import { profileNamed } from '../state/peer-profiles.ts'
import { isNewer, type Roll } from '../state/roll.ts'
import { type FoundSeat, isOwnLoneRoll, isPrivate, joinOf, type SeatState } from '../state/seat-state.ts'
import { type CoreState, ownRecord, setTimerBy, type Step } from '../state/state.ts'
import { raiseTermOffset } from '../state/term-offset.ts'
import { mergeRoll } from './learn-roll.ts'

/*
 * A machine has one seat, and one of its roots has the seat's file. Another may take it at any time, and inherits the
 * last promise for a lease. That is safe because a holder stores each vote and each new promise first, and asks whether
 * it still has the file before every answer.
 */

/** The leases for which a root leaves its seat to a taker that is not in the mesh. @limit Internal */
const YIELD_LEASES = 16

/** Whether this root may speak for its seat at this moment. */
export function holdsSeat(step: Step): boolean {
  const { seat } = step.state
  if (seat === undefined || seat.turn === 0) return false
  if (seat.isHeld?.() !== false) return true
  seat.turn = 0
  seat.holder = undefined
  seat.lostAt = step.now
  step.review = true
  return false
}

/** Takes over what the file says. */
export function onSeatFound(step: Step, found: FoundSeat | undefined): void {
  const { state, now } = step
  const { seat, election } = state
  if (seat === undefined) return
  seat.isTaking = false
  seat.vacantSince = undefined
  step.review = true
  if (found === undefined) return onSeatFailed(step, seat)
  const { stored, turn, holder } = found
  // The only seat has lost its file, so nobody else can be elected.
  if (stored.id !== seat.id && election.roll?.isLone === true) election.roll = undefined
  Object.assign(seat, { stored, turn, holder })
  raiseTermOffset(election, stored.offset)
  election.term = Math.max(election.term, stored.term)
  if (!isOwnLoneRoll(stored)) mergeRoll(step, undefined, stored)
  if (turn === 0) seat.retryAt = now + state.profile.rankDelay
  else inheritVotes(step, seat, found)
}

function inheritVotes({ state, now }: Step, seat: SeatState, { stored, holder, hasEnded }: FoundSeat): void {
  const { election } = state
  const { boundTo } = stored
  // The seat's vote replaces one of the same term that this root gave without it.
  if (stored.term >= (election.voted?.term ?? 1)) election.voted = { term: stored.term, candidate: '', inc: 0 }
  seat.boundTo = election.leadership?.token
  if (boundTo === undefined || (hasEnded === true && boundTo.peerId === holder)) return
  const { lease } = longerProfile(state.profile, profileNamed(state, boundTo.profile))
  election.promises.set(boundTo.peerId, { inc: boundTo.inc, term: stored.term, until: now + lease })
  if (boundTo.peerId === holder) state.claims.mayHaveRival = true
}

/** Takes the seat if its holder is gone or silent, or if this root needs it. The older roots have a head start. */
export function reviewSeat(step: Step, seat: SeatState): void {
  const { state, now } = step
  const { registry, profile, election } = state
  if (seat.turn > 0 || seat.isTaking || election.retiringSince !== undefined) return
  const holder = holderOf(state, seat.id)
  const from = holder?.peerId ?? seat.holder ?? ''
  const isNeeded = needsSeat(state, holder)
  const isWell = holder !== undefined && !state.liveness.suspicions.has(from) && !state.liveness.paused.has(from)
  seat.holder = from
  seat.vacantSince = isWell && !isNeeded ? undefined : (seat.vacantSince ?? now)
  if (seat.vacantSince === undefined) return
  const isOver = isNeeded || from === '' || registry.tombstone(from) !== undefined
  const rank = isNeeded ? 0 : Math.max(0, heirsOf(state).indexOf(ownRecord(state).peerId))
  const due = Math.max(seat.retryAt, seat.vacantSince + (isOver ? 0 : profile.lease / 2) + 2 * rank * profile.rankDelay)
  if (now < due) return setTimerBy(step, 'seat', due)
  seat.isTaking = true
  // Two containers may share a folder and never meet. Each then gets time to work.
  const yields = holder === undefined && !isOver && now < seat.lostAt + YIELD_LEASES * profile.lease
  step.effects.push({ type: 'takeSeat', from: yields ? '' : from })
}

/** Whether this root has a use for the seat that its holder cannot serve. */
function needsSeat(state: CoreState, holder: ActorRecord | undefined): boolean {
  const { election, arbiter } = state
  const writesFirstRoll = election.leadership?.isCommittee === true && election.olderRoots.size === 0
  const foundsBySeeds = arbiter === null && election.seeds !== undefined && holder?.seat?.join === 'none'
  const isShutIn = holder?.adverts?.relay === 'off' && !hasPort(holder) && election.machines.size > 1
  return election.isResetDue || writesFirstRoll || foundsBySeeds || (isShutIn && hasPort(ownRecord(state)))
}

/** Whether this root's record must be signed again, because its part in the seat has changed. */
export function reviewAdvert(state: CoreState): boolean {
  const { seat, election } = state
  if (seat === undefined) return false
  const { id, turn, advert } = seat
  const join = namedMachines(state).includes(id) ? 'own' : joinOf(election.seeds)
  if (advert.id === id && advert.turn === turn && advert.join === join) return false
  seat.advert = { id, turn, join }
  return true
}

/** Whether the file has this root's last vote and the receiver and the length of its last promise. */
export function isVoteStored({ seat, election, profile }: CoreState): boolean {
  if (seat?.isHeld === undefined) return true
  const { stored, boundTo = stored.boundTo } = seat
  const isSameReceiver = boundTo?.peerId === stored.boundTo?.peerId && boundTo?.inc === stored.boundTo?.inc
  const isSameLength = seat.boundTo === undefined || stored.boundTo?.profile === profile.name
  return isSameReceiver && isSameLength && stored.term >= (election.voted?.term ?? 0)
}

export function storedRoll({ seat, election }: CoreState): Roll | undefined {
  return seat?.isHeld === undefined ? election.roll : seat.stored.roll
}

/** Writes the file if the vote, the receiver of the promises or the roll has changed. One write runs at a time. */
export function saveSeat(step: Step): void {
  const { state, now } = step
  const { seat, election } = state
  if (seat === undefined || seat.turn === 0 || seat.writing !== undefined || state.leaving) return
  const { term, offset, roll = seat.stored.roll } = election
  if (isVoteStored(state) && !isNewer(roll, storedRoll(state))) return
  if (now < seat.retryAt) return setTimerBy(step, 'seat', seat.retryAt)
  const boundTo = (seat.boundTo && { ...seat.boundTo, profile: state.profile.name }) ?? seat.stored.boundTo
  seat.writing = { id: seat.id, term, offset, boundTo, roll }
  step.effects.push({ type: 'persist', stored: seat.writing })
}

/** Ends a write. A machine that has met no other has nobody to keep its word to, so it also works on a full disk. */
export function onSeatSaved(step: Step, isSaved: boolean): void {
  const { seat } = step.state
  if (seat?.writing === undefined) return
  const { writing } = seat
  seat.writing = undefined
  step.review = true
  if (!holdsSeat(step)) return
  if (isSaved || isPrivate(writing, ownRecord(step.state).peerId)) seat.stored = writing
  else onSeatFailed(step, seat)
}

function onSeatFailed({ state, now }: Step, seat: SeatState): void {
  seat.retryAt = now + state.profile.lease
  seat.waiting.clear()
}
