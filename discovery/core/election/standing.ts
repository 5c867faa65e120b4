// Decides whether a root stands for election, before whom, and when.
import type { Electorate } from '../state/election-state.ts'
import { reportProblem, seesQuorum } from '../state/electorate.ts'
import { holderOf } from '../state/machines.ts'
import { boundUntil } from '../state/promises.ts'
import { hasSeat, seatsOf } from '../state/roll.ts'
import { clearTimer, ownRecord, setTimer, type Step } from '../state/state.ts'
import { startPreVote } from './candidacy.ts'
import { arbiterOf } from './follow-leader.ts'
import { type Founding, isComplete, mayFound, newRoll, planFounding, rankOfFounder } from './founding.ts'
import { committeeToAsk, followsOlderArbiter } from './oldest-roots.ts'

interface Chance extends Electorate {
  /** The head starts that it gives to others, so that there is usually one candidate at a time. */
  readonly rank: number
  /** Whether it needs nobody else. */
  readonly isCertain: boolean
}

/** Stands now, or sets Raft's election timeout. @param isDue whether that has run out, or the arbiter has handed over */
export function reviewStanding(step: Step, isDue: boolean): void {
  const { state, now, rng } = step
  const { election, profile, seat } = state
  if (election.candidacy !== undefined || election.leadership !== undefined) return
  const chance = chanceOf(step)
  const founders = chance?.kind === 'founding' ? chance.roll.seats.map(({ id }) => id) : []
  // The review dials the founders.
  if (founders.length > election.founders.length) step.review = true
  election.founders = founders
  if (chance === undefined) return clearTimer(step, 'election')
  const bound = Math.max(boundUntil(step, ownRecord(state).peerId), seat?.retryAt ?? -Infinity)
  if (now >= bound && (isDue || chance.isCertain)) return startPreVote(step, chance)
  const at = Math.max(now, bound) + profile.rankDelay * (chance.rank + rng())
  // Never postpone the timer, or a busy mesh could delay it for ever. If it fires early it is set again.
  if (at < (state.timers.get('election') ?? Infinity)) setTimer(step, 'election', at)
}

function chanceOf(step: Step): Chance | undefined {
  const { state } = step
  const { election, seat } = state
  const { roll } = election
  if (election.hasCommittee) return rankIn(step, committeeToAsk(state), ownRecord(state).peerId)
  if (seat === undefined || seat.turn === 0 || followsOlderArbiter(state)) return undefined
  if (roll !== undefined && seesQuorum(state))
    return hasSeat(roll, seat.id) ? rankIn(step, { kind: 'roll', roll }, seat.id) : undefined
  return arbiterOf(state) === null && election.retiringSince === undefined ? chanceToFound(step, seat.id) : undefined
}

function rankIn({ state }: Step, electorate: Electorate | undefined, own: string): Chance | undefined {
  if (electorate === undefined) return undefined
  const seats = seatsOf(electorate.roll)
  const rank = seats.filter(({ id }) => holderOf(state, id) !== undefined).findIndex(({ id }) => id === own)
  return { ...electorate, rank: Math.max(0, rank), isCertain: seats.length === 1 }
}

/** A founder also asks while others are missing, because the answers may bring a newer roll, or news of its seats. */
function chanceToFound(step: Step, own: string): Chance | undefined {
  const { state } = step
  const { election, quorum } = state
  const founding = planFounding(step, own)
  reportIncomplete(step, founding)
  const rank = rankOfFounder(state, own, founding)
  if (rank === undefined) return undefined
  const isAlone = founding.founders.length === 1
  const isLone = isAlone && quorum === undefined && (election.roll === undefined || election.roll.isLone === true)
  const roll = { ...newRoll(state, founding.founders), ...(isAlone ? { isLone } : { isFounding: true }) }
  return { kind: 'founding', roll, rank, isCertain: isAlone && isComplete(founding) && mayFound(state, own) }
}

/** Names the declared electors that a first start waits for. That is normal for a while. */
function reportIncomplete(step: Step, founding: Founding): void {
  const { quorum, election, profile } = step.state
  const isLasting = step.now >= (election.vacantSince ?? Infinity) + profile.joinWait
  if (quorum !== undefined && election.roll === undefined && isLasting && !isComplete(founding))
    reportProblem(step, 'incomplete', quorum.electors === undefined ? [] : founding.silentSeeds)
}
