import type { Kind } from '../kind.ts'
import type { StoredReceipt, TimerEntry } from '../store/store.ts'
import type { TurnCall } from '../turn.ts'

/** A receipt whose call has no result yet. */
export type Receipt = Omit<StoredReceipt, 'result'>

/** One attempt of a call, or a timer that is due. */
export interface Call extends TurnCall {
  readonly kind: Kind
  readonly key: string
  readonly args: readonly unknown[]
  /** The receipt of its round. A timer has none. */
  readonly receipt?: Receipt
  /** The receipt of its idempotency id, if it has one. */
  readonly idReceipt?: Receipt | undefined
  /** Whether an earlier attempt of its round may have committed, or still may. */
  readonly isRepeat?: boolean
  /** Set for a timer or send. */
  readonly timer?: TimerEntry | undefined
}
