// What callers and replicas of a kind send each other. See "Entities" in docs/internals/protocol.md.
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { EntityQuery } from './query-types.ts'
import type { StartOrder } from './run-requests.ts'

/** The default timeout of a call, and of each attempt of a timer or send. @limit Option */
export const ENTITY_CALL_MS = 30_000
/** The time for which an `id` makes a call idempotent, and the longest timeout of a call. @limit Internal */
export const IDEMPOTENT_MS = 24 * 60 * 60 * 1_000
/** The longest delay of a timer or a retry: 100 years. @limit Option */
export const MAX_DELAY_MS: number = 100 * 365.25 * 24 * 60 * 60 * 1_000
/** A call's `id`, or a timer's name, in UTF-8. @limit Entities */
export const MAX_ENTITY_ID_BYTES = 256
/** Nested calls in one chain. @limit Entities */
export const MAX_NESTED_CALLS = 32
/** How often the store is polled for timers, and for changes of watched keys. @limit Internal */
export const ENTITY_POLL_MS = 1_000
/** How often a gateway tells a replica that its watches are still wanted. @limit Internal */
export const FEED_BEAT_MS = 5_000
/** The unsuccessful calls to one key that a page's next call closes. @limit Internal */
export const MAX_CLOSED_CALLS = 256
/** For this long, a page's call that has failed cannot commit after a later one. @limit Internal */
export const ORDER_KEPT_MS = 10 * 60 * 1_000
/** One gateway's watches of one kind at one replica. @limit Pages */
export const MAX_FEED_WATCHES = 1_000_000
/** Entities in one page of a list that no index sorts. Each such page reads all matches again. @limit Internal */
export const SORTED_PAGE = 4_000
/** The starts in one request of `startMany`. @limit Protocol */
export const MAX_BATCH_STARTS = 1_000

export const READ = '$read'
export const WATCH = '$watch'
export const LIST = '$list'
export const PRESENCE = '$presence'

/** The place of a page's call among its calls to the same key. */
export type CallOrder = readonly [
  /** Unique, and the same in all attempts. */
  token: string,
  /** The token of the call that must commit first. */
  after: string | null,
  /** The tokens of the calls in between, which have failed, and must not commit later. */
  closes: readonly string[],
  /** Whether no attempt of this call was sent before. */
  isNew: boolean,
]

/** The step that makes a call. `place` counts its attempt's calls of the same function and key from 1, or is 0 for none. */
export type CallingStep = readonly [workflow: string, key: string, runId: string, stepId: string, place: number]

/** The first argument of a call that its caller has routed. */
export type Envelope = readonly [
  key: string,
  /** Unique, and the same in all attempts. */
  callId: string,
  /** Attempts of one round share a receipt. */
  round: number,
  /** When that receipt may be purged. No attempt of the round can commit afterwards. */
  expires: number,
  /** Whether an earlier attempt of the round may have committed, or still may. */
  isRepeat: boolean,
  /** An idempotency id, and when its receipt may be purged. A guarded call has `mark`: the id of its place, or '' for none. */
  id: readonly [id: string, expires: number, step?: CallingStep | undefined, mark?: string] | null,
  /** The paths that the outer calls of a nested call have locked. */
  chain: readonly string[],
  /** Only for a page's call, which has an `id` too. */
  order?: CallOrder | undefined,
  /** Only for the start of a run. */
  startOrder?: StartOrder,
]

/** The arguments of one routed start. A list of them, in place of an envelope, is a batch. */
export type BatchedStart = readonly [envelope: Envelope, ...args: unknown[]]

/** A replica's reason for not answering. It is a value, so that no error of a function can be taken for one. */
export interface Refusal {
  /**
   * - `STALE`: this attempt has not committed and never will, because the row was changed elsewhere.
   * - `SPENT`: no attempt of this round has changed anything, or ever will.
   * - `OUT_OF_ORDER`: the page's previous call has not committed, or a later call has closed this call's token.
   * - `EXPIRED`: the store has purged receipts up to `purged`, which is past the expiry of this round's receipt.
   * - `UNAVAILABLE`: the store failed for now, and the attempt may have committed.
   * - `STORE_FAILED`: like `UNAVAILABLE`, but the failure is not transient.
   * - `CHANGED_CALL`: the call `earlier` has committed in this call's place, or else a nested call was refused for that.
   * - `CLOSED`: this replica's code has no `allow`, and so serves no user.
   * - `NOT_ALLOWED`: `allow` has refused the user.
   * - `UNREADABLE`: `view` has failed, or a migration in a feed.
   * - `UNKNOWN_FIELD`: this replica's code lacks a field of the query.
   * - `FIELDS_STALE`: too many rows lack this replica's fields for now.
   * - `FIELDS_FAILED`: the fields of a stored row cannot be computed.
   * - The others are codes of errors.
   */
  readonly code:
    | 'STALE'
    | 'SPENT'
    | 'OUT_OF_ORDER'
    | 'EXPIRED'
    | 'UNAVAILABLE'
    | 'STORE_FAILED'
    | 'CHANGED_CALL'
    | 'CLOSED'
    | 'NOT_ALLOWED'
    | 'UNREADABLE'
    | 'UNKNOWN_FIELD'
    | 'FIELDS_STALE'
    | 'FIELDS_FAILED'
    | 'STORE_MISMATCH'
    | 'STATE_TOO_NEW'
  readonly message: string
  readonly purged?: number
  readonly earlier?: string
}

/**
 * A result, or an item of a stream. `isEarlier` is true for a nested call that an earlier run of its outer function has
 * made. It is false if an earlier attempt of the calling step has made a different call in this call's place.
 */
type Answer<T> = readonly [value: T, isEarlier?: boolean]

export type Reply<T = unknown> = Answer<T> | Refusal

/** The argument of `$list`. With `count`, the only item is the number of entities. */
export interface QueryRequest extends EntityQuery {
  readonly count?: boolean | undefined
}

/** The answer to a routed query. Unless it is the last, it has at least one item. */
export interface QueryPage {
  readonly items: readonly (readonly [key: string, state: Uint8Array, cursor: string])[]
  readonly isLast: boolean
}

/** Opens a watch of a feed. Without a key, it closes the watch with that id. */
export type FeedChange = readonly [id: number, key?: string, user?: string | undefined, choicesTag?: string | undefined]

/** An item of a feed. */
export interface FeedNews {
  /** Each encoded value, with the watches that get it. */
  readonly values: readonly (readonly [bytes: Uint8Array, ids: readonly number[]])[]
  /** The watches that have ended. After null, the caller opens the watch again. */
  readonly ends: readonly (readonly [id: number, why: Refusal | null])[]
}

export function isAnswer<T>(reply: Reply<T>): reply is Answer<T> {
  return Array.isArray(reply)
}

export function mayHaveCommitted({ code }: Refusal): boolean {
  return code === 'UNAVAILABLE' || code === 'STORE_FAILED'
}

/**
 * Checked by hand, for speed, because every call has an envelope. The texts are checked where they are escaped.
 * @throws InvalidArgument
 */
export function checkEnvelope(sent: readonly unknown[]): asserts sent is Envelope {
  const [, callId, round, expires, isRepeat, id, chain, order] = sent
  const isValid =
    isToken(callId) &&
    Number.isSafeInteger(round) &&
    Number.isSafeInteger(expires) &&
    typeof isRepeat === 'boolean' &&
    (id === null ||
      (Array.isArray(id) && Number.isSafeInteger(id[1]) && (id[2] === undefined || isCallingStep(id[2])))) &&
    (!id?.[3] || isToken(id[3])) &&
    Array.isArray(chain) &&
    chain.length <= MAX_NESTED_CALLS &&
    chain.every((path) => typeof path === 'string') &&
    (order === undefined || (id !== null && isCallOrder(order)))
  if (!isValid) throw new InvalidArgument("the first argument must be the entity's key, got a list")
}

export function isCallOrder(sent: unknown): sent is CallOrder {
  const [token, after, closes, isNew] = Array.isArray(sent) ? (sent as unknown[]) : []
  const isClosing = Array.isArray(closes) && closes.length <= MAX_CLOSED_CALLS && Array.from(closes).every(isToken)
  return isToken(token) && (after === null || isToken(after)) && isClosing && typeof isNew === 'boolean'
}

function isCallingStep(sent: unknown): boolean {
  const [workflow, , runId, stepId, place] = Array.isArray(sent) ? (sent as unknown[]) : []
  const isWorkflow = typeof workflow === 'string' && /^[\w.-]{1,64}$/.test(workflow)
  return isWorkflow && isToken(runId) && isToken(stepId) && Number.isSafeInteger(place)
}

function isToken(sent: unknown): boolean {
  return typeof sent === 'string' && /^[\w-]{1,64}$/.test(sent)
}
