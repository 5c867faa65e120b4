// An elector that stops stays until it is off the roll. So any number of machines can leave in order, at any pace.
import { seesQuorum, takesPart } from '../state/electorate.ts'
import { stayersOf } from '../state/machines.ts'
import { hasSeat } from '../state/roll.ts'
import { setTimerBy, type Step } from '../state/state.ts'

/** The leases for which a root that stops waits to be taken off the roll. @limit Discovery */
export const RETIRE_LEASES = 2

/**
 * Whether a root that stops may announce its end now.
 *
 * @param hasWantedRoll of the arbiter: whether it has nothing more to change
 */
export function hasRetired(step: Step, since: number, hasWantedRoll: boolean): boolean {
  const { state, now } = step
  const { election, profile } = state
  const deadline = since + RETIRE_LEASES * profile.lease
  if (state.links.size === 0 || !takesPart(state) || election.hasCommittee || now >= deadline) return true
  setTimerBy(step, 'seat', Math.min(deadline, now + profile.heartbeat))
  // A candidate that gave up now would leave a gap in the terms, and the next arbiter would have to wait out all leases.
  if (election.candidacy?.phase === 'standing') return false
  if (election.leadership === undefined) return election.machines.size === 1 || !isCountedOn(step)
  // The successor can begin the work of `runOnArbiter` at once if it has ended here.
  return hasWantedRoll && (election.works === 0 || now >= since + profile.heartbeat)
}

/** Whether this root's end would cost a seat that the arbiter has, or is about to give. */
function isCountedOn({ state, now }: Step): boolean {
  const { election, seat, quorum, arbiter } = state
  const { roll, beaten } = election
  if (seat === undefined || seat.turn === 0 || quorum !== undefined) return false
  if (stayersOf(state, seat.id).length > 0 || election.olderRoots.has(arbiter?.peerId ?? '')) return false
  if (hasSeat(roll, seat.id)) return seesQuorum(state)
  return beaten !== undefined && beaten.by === arbiter?.peerId && now < beaten.until
}

/** The arbiter has seen that this root is leaving, and gives it no seat. */
export function onDismissed(step: Step): void {
  step.state.election.beaten = undefined
  step.review = true
}
