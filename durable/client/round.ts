// The caller's half of the rule that a call commits once; see docs/internals/commit-once.md. It does no I/O, and reads no clock.
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { mayHaveCommitted, type Refusal } from '../kind/protocol.ts'

/** The attempts of a call that write the same receipt, so that at most one of them commits. */
export interface Round {
  readonly number: number
  /** Whether an earlier attempt of this round may have committed, or still may. The receipt's expiry is then fixed. */
  readonly isRepeat: boolean
}

interface Decision {
  /** `failOver` leaves the refusal to attempts.ts, which chooses another replica or throws. */
  readonly action: 'retry' | 'backOff' | 'failOver' | 'fail'
  /** The round of the next attempt. */
  readonly round: Round
}

/** Decides what follows a reply that has no result. @param refusal may be missing if the peer's function is no entity's */
export function afterReply(round: Round, refusal: Refusal | undefined): Decision {
  if (!refusal) return { action: 'failOver', round }
  if (refusal.code === 'SPENT') return { action: 'retry', round: { number: round.number + 1, isRepeat: false } }
  if (refusal.code === 'STALE') return { action: 'backOff', round }
  // An earlier attempt's receipt may have been purged, so a repeat could commit a second time.
  if (refusal.code === 'EXPIRED') return { action: round.isRepeat ? 'fail' : 'backOff', round }
  return { action: 'failOver', round: mayHaveCommitted(refusal) ? { ...round, isRepeat: true } : round }
}

/** The round after an attempt that got no reply. Only a request that was refused is known not to have run. */
export function afterError(round: Round, error: unknown): Round {
  return wasRefused(error) ? round : { ...round, isRepeat: true }
}
