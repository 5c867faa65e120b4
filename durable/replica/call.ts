import { hash } from 'node:crypto'
import type { Kind } from '../entity/kind.ts'
import { type Envelope, MAX_ENTITY_ID_BYTES } from '../entity/protocol.ts'
import type { TurnCall } from '../entity/turn.ts'
import { pathOf, storedText } from '../store/format.ts'
import type { StoredReceipt, TimerEntry } from '../store/store.ts'

/** A receipt whose call has no result yet. */
export type Receipt = Omit<StoredReceipt, 'result'>

/** One attempt of a call, or a timer that is due. */
export interface Call extends TurnCall {
  readonly kind: Kind
  readonly key: string
  readonly args: readonly unknown[]
  /** Set if a page's user has called. */
  readonly user?: string | undefined
  /** The receipt of its round. A timer has none. */
  readonly receipt?: Receipt
  /** The receipt of its idempotency id, if it has one. */
  readonly idReceipt?: Receipt | undefined
  /** Whether an earlier attempt of its round may have committed, or still may. */
  readonly isRepeat?: boolean
  /** Set for a timer or send. */
  readonly timer?: TimerEntry | undefined
}

/** The call that an envelope stands for. @throws InvalidArgument */
export function callOf(
  kind: Kind,
  name: string,
  envelope: Envelope,
  args: readonly unknown[],
  user: string | undefined,
): Call {
  const [key, roundId, round, expires, isRepeat, withId, chain] =
    user === undefined ? envelope : forUser(envelope, user)
  const path = pathOf(kind.name, key)
  const lastRun = Math.max(expires, withId?.[1] ?? 0)
  // A receipt belongs to one key, function and user, so a caller can read only results that it could have asked for.
  const owner = user === undefined ? '' : 'u'
  const receipt = { id: `${owner}c${roundId}.${round}#${name}`, expires }
  const idReceipt = withId
    ? { id: `${owner}i${storedText(withId[0], 'id', MAX_ENTITY_ID_BYTES)}#${name}`, expires: lastRun }
    : undefined
  const callId = withId?.[0] ?? roundId
  return { kind, key, path, name, args, user, callId, lastRun, chain, receipt, idReceipt, isRepeat }
}

/** Makes the ids a user's own. That also separates `self.callId`, and the ids of nested calls. A page holds no keys. */
function forUser([key, callId, round, expires, isRepeat, withId]: Envelope, user: string): Envelope {
  const own = (id: string): string => hash('sha256', JSON.stringify([user, id]), 'base64url')
  return [key, own(callId), round, expires, isRepeat, withId && [own(withId[0]), withId[1]], []]
}
