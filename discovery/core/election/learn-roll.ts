// Spreads the roll to every root. A new machine then founds no second mesh, and each can say who is missing.
import type { RollNews } from '../state/election-messages.ts'
import { isSameElectorate } from '../state/electorate.ts'
import { compareRolls, hasSeat, isNewer, type RollVersion } from '../state/roll.ts'
import { ownRecord, send, type Step } from '../state/state.ts'
import { withTermOffset } from '../state/term-offset.ts'
import { closedSeats, mergeClosed } from './closed-seats.ts'
import { raiseTerm } from './terms.ts'

/** Adopts a newer roll. A candidacy or a leadership under the old one ends at the next review. */
export function mergeRoll(step: Step, from: string | undefined, { roll, closed }: RollNews): void {
  const { state } = step
  const { election } = state
  if (roll === undefined || ownRecord(state).parent !== undefined) return
  if (!isSameElectorate(step, from, roll.electorate)) return
  if (isNewer(roll, election.roll) && raiseTerm(step, roll.term - election.offset)) {
    election.roll = roll
    step.review = true
  }
  mergeClosed(step, closed ?? [])
}

/** The roll, with what is known of its seats. */
export function newsOfRoll(step: Step): RollNews {
  return { roll: step.state.election.roll, closed: closedSeats(step) }
}

/**
 * Tells a neighbour of the roll, unless it has that version. Only an elector tells of a roll without an arbiter. Any other
 * root may have been away while all pods were replaced, and would hold up the new ones for good.
 */
export function tellRoll(step: Step, to: string, known?: RollVersion): void {
  const { state } = step
  const { roll } = state.election
  if (roll === undefined || state.registry.stored(to)?.record.parent !== undefined) return
  if (known !== undefined && compareRolls(roll, known) === 0) return
  if (state.arbiter !== null || hasSeat(roll, state.seat?.id))
    send(step, to, { type: 'facts', facts: [], claim: null, ...newsOfRoll(step) })
}

/** Gossips the arbiter's roll. */
export function publishRoll({ state, effects }: Step): void {
  const { election, links } = state
  const message = { type: 'facts', facts: [], claim: election.claim ?? null, roll: election.roll } as const
  if (links.size > 0) effects.push({ type: 'publish', message: withTermOffset(election, message) })
}
