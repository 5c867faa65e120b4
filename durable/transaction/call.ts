import { hash } from 'node:crypto'
import { checkArguments } from '../../rpc/functions/check-arguments.ts'
import type { Kind } from '../kind/kind.ts'
import { type CallOrder, type Envelope, MAX_ENTITY_ID_BYTES } from '../kind/protocol.ts'
import type { StartOrder } from '../kind/run-requests.ts'
import { isStartOrder } from '../kind/start-order.ts'
import { signalSchemas } from '../kind/workflow-definition.ts'
import { pathOf, storedText } from '../store/format.ts'
import type { StoredReceipt, TimerEntry } from '../store/store.ts'
import { StepRecords } from './step-records.ts'
import type { InvokedCall } from './invocation.ts'

/** A receipt whose call has no result yet. */
export type Receipt = Omit<StoredReceipt, 'result'>

/** A {@link CallOrder}, with the ids of its tokens' receipts. */
export interface Order {
  readonly token: string
  readonly after: string | undefined
  readonly closes: readonly string[]
  readonly isNew: boolean
}

/** One attempt of a call, or a timer that is due. */
export interface Call extends InvokedCall {
  readonly kind: Kind
  readonly key: string
  readonly args: readonly unknown[]
  /** Set if a page's user has called. */
  readonly user?: string | undefined
  /** The receipt that all attempts of the call's round share. A timer has none. */
  readonly receipt?: Receipt
  /** The receipt of its idempotency id, if it has one. */
  readonly idReceipt?: Receipt | undefined
  /** Set if a workflow's step has called. */
  readonly records?: StepRecords | undefined
  /** The receipt that marks the call's place. Its result is the call's id. */
  readonly mark?: StoredReceipt | undefined
  /** Whether an earlier attempt of its round may have committed, or still may. */
  readonly isRepeat?: boolean
  /** Set if a page keeps its calls in order. */
  readonly order?: Order | undefined
  /** Set for a start that has a place among those of its caller. */
  readonly startOrder?: StartOrder | undefined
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
  const rerunsUntil = Math.max(expires, withId?.[1] ?? 0)
  // A receipt belongs to one key, function and user, so a caller can read only results that it could have asked for.
  const owner = user === undefined ? '' : 'u'
  const receipt = { id: `${owner}c${roundId}.${round}#${name}`, expires }
  const idReceipt = withId
    ? { id: `${owner}i${storedText(withId[0], 'id', MAX_ENTITY_ID_BYTES)}#${name}`, expires: rerunsUntil }
    : undefined
  const callId = withId?.[0] ?? roundId
  const order = envelope[7] && orderOf(envelope[7], user)
  const records = withId?.[2] && new StepRecords(withId[2], { path, name, callId })
  const mark = withId?.[3]
    ? { id: `m${withId[3]}#${name}`, expires: rerunsUntil, result: Buffer.from(callId) }
    : undefined
  const startOrder = kind.workflow !== undefined && isStartOrder(envelope[8]) ? envelope[8] : undefined
  return {
    kind,
    key,
    path,
    name,
    args,
    user,
    callId,
    rerunsUntil,
    chain,
    receipt,
    idReceipt,
    records,
    mark,
    isGuarded: withId?.[3] !== undefined,
    isRepeat,
    order,
    startOrder,
  }
}

/** Returns a promise only if a schema does, because a wait lets later calls overtake. @throws InvalidArgument */
export function withCheckedArguments(call: Call): Call | Promise<Call> {
  if (call.name === 'startWith' && call.kind.workflow !== undefined) return withCheckedStart(call)
  const schemas =
    call.kind.schemasOf(call.name) ?? (call.name === 'signal' ? signalSchemas(call.kind, call.args[0]) : undefined)
  if (schemas === undefined) return call
  const checked = checkArguments(`${call.kind.name}#${call.name}`, schemas, call.args)
  return checked instanceof Promise ? checked.then((args) => ({ ...call, args })) : { ...call, args: checked }
}

/** The arguments of `startWith` are its options, and then those of `start`. */
function withCheckedStart(call: Call): Call | Promise<Call> {
  const [options, ...args] = call.args
  const withOptions = (plain: Call): Call => ({ ...call, args: [options, ...plain.args] })
  const checked = withCheckedArguments({ ...call, name: 'start', args })
  return checked instanceof Promise ? checked.then(withOptions) : withOptions(checked)
}

function orderOf([token, after, closes, isNew]: CallOrder, user: string | undefined): Order {
  // A page's tokens stay next to each other in the store's index, which a hash of each would undo.
  const prefix = user === undefined ? 't' : `ut${ownId(user, '')}`
  const idOf = (one: string): string => prefix + one
  // One write must not have a receipt twice.
  const others = [...new Set(closes)].filter((one) => one !== token)
  return { token: idOf(token), after: after === null ? undefined : idOf(after), closes: others.map(idOf), isNew }
}

/** Makes the ids a user's own. That also separates `self.callId`, and the ids of nested calls. A page holds no keys. */
function forUser([key, callId, round, expires, isRepeat, withId]: Envelope, user: string): Envelope {
  return [key, ownId(user, callId), round, expires, isRepeat, withId && [ownId(user, withId[0]), withId[1]], []]
}

function ownId(user: string, id: string): string {
  return hash('sha256', JSON.stringify([user, id]), 'base64url')
}
