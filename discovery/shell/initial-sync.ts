import { encodeMessage, type State } from '../core/state/messages.ts'
import { parseMessage } from '../core/state/parse-message.ts'
import { initialState } from '../core/swim/pull.ts'
import type { CoreState } from '../core/state/state.ts'
import { openRecord } from '../records/record.ts'

/** A parent's registry, sent at spawn to save the child a round trip. */
export interface InitialSync {
  /** Milliseconds since the epoch, by the clock of their machine. */
  readonly at: number
  /** An encoded `state` message. */
  readonly message: unknown
}

/** Returns undefined if the registry does not fit into one message. */
export function encodeInitialSync(state: CoreState, now: number): InitialSync | undefined {
  const answer = initialState(state, now)
  return answer && { at: Date.now(), message: encodeMessage(answer) }
}

/** Returns undefined if it is older than `withinMs`, as after slow imports. The child then syncs as usual. */
export function readInitialSync({ at, message }: InitialSync, mesh: string, withinMs: number): State | undefined {
  if (Math.abs(Date.now() - at) >= withinMs) return undefined
  // The parent has already verified the signatures.
  const answer = parseMessage(message, (signed) => openRecord(signed, mesh, () => signed))
  return answer.type === 'state' ? answer : undefined
}
