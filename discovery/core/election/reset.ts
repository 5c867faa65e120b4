// Makes this machine the only seat, when a majority is gone for good. If that majority still runs, there are two arbiters.
import { seesQuorum } from '../state/electorate.ts'
import { isReachable, machinesWhere } from '../state/machines.ts'
import type { SeatState } from '../state/seat-state.ts'
import { emit, setTimerBy, type Step } from '../state/state.ts'
import { clockAfter, takeClock } from '../state/term-offset.ts'
import { newRoll } from './founding.ts'
import { publishRoll } from './learn-roll.ts'

/** Resets the roll if an operator has asked for that, or if `resetAfterMs` have passed without an arbiter. */
export function reviewReset(step: Step, seat: SeatState): void {
  const { state, now } = step
  const { election } = state
  const due = dueByOption(step, seat)
  if (now < due) setTimerBy(step, 'seat', due)
  else election.isResetDue = true
  if (!election.isResetDue || seat.turn === 0) return
  // The missing electors may have had terms that this root has not heard of, and its clock may be behind theirs.
  const { offset } = election
  takeClock(election, now)
  election.offset = clockAfter(offset, election.offset)
  // With a gap in the terms, no table of claims counts as complete.
  election.term++
  election.roll = { ...newRoll(state, [seat.id]), term: election.term + election.offset }
  election.isResetDue = false
  emit(step, { type: 'reset' })
  publishRoll(step)
}

/** The machines of one side take turns, those with a port first, so that only one resets. So do the roots of a machine. */
function dueByOption({ state }: Step, { id, turn }: SeatState): number {
  const { resetAfterMs, election, profile } = state
  if (resetAfterMs === undefined || election.vacantSince === undefined || election.hasCommittee) return Infinity
  if (seesQuorum(state)) return Infinity
  const turns = [...machinesWhere(state, (one) => isReachable(state, one)), ...machinesWhere(state, () => true)]
  return (
    election.vacantSince +
    Math.max(resetAfterMs, profile.lease) +
    (turns.indexOf(id) + (turn > 0 ? 0 : 0.5)) * profile.lease
  )
}
