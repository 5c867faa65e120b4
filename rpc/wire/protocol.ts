import { ProtocolError } from '../../node/errors/errors.ts'
import type { EncodedFailure } from '../codec/error-codec.ts'
import type { FunctionKind } from '../functions/exposed.ts'
import { readCause } from '../../node/history/causes.ts'

/** Carries the version: a peer that speaks another one is refused by libp2p's protocol negotiation. */
export const LANE_PROTOCOL = '/greenroom/lane/1'
export const STREAM_PROTOCOL = '/greenroom/stream/1'

/** Frame types of the call lane, first element of each frame; docs/internals/protocol.md has their shapes. */
export const CALL = 1
export const CANCEL = 2
export const CANCEL_ACTOR = 3
export const DESCRIBE = 4
export const STATS = 5
export const KINSHIP = 6
/** Goes both ways. */
export const CHUNK = 7
export const RESULT = 16
export const FAILURE = 17
export const LARGE_OUTCOME = 18
export const KINSHIP_BACK = 20
export const REFUSAL = 19
/** Travels as a FAILURE of id 0. The last release knows no other form, and aborts a lane for an unknown type. */
export const STOPPING = 'stopping'
/** Travels as a CANCEL of id 0, for the same reason. */
export const EXTEND = 'extend'

/** Frame types of a channel. A lane has PING and PONG too. */
export const HELLO = 1
export const ITEM = 2
export const CREDIT = 3
export const END = 4
export const STARTED = 5
export const PIECE = 6
export const BROKEN = 7
export const ITEMS = 8
export const PING = 9
export const PONG = 10
export const RECLAIM = 11
export const RETURN = 12

/**
 * The second field of HELLO says what a stream carries: the call's items, arguments or a result too large for the lane,
 * or a streaming argument.
 */
export const PART_DATA = 0
export const PART_ARGUMENTS = 1
export const PART_RESULT = 2
export const PART_FIRST_ARGUMENT = 16

/** A value above the first size is sent in pieces of the second size. @limit Internal, with PIECE_BYTES */
export const MAX_PIECE_BYTES = 128 * 1024
export const PIECE_BYTES = 64 * 1024
/** The largest call or reply that is sent in one piece, if the link is fast enough. @limit Internal */
// Just under a frame, so that a buffer of 1 MiB is known to need a stream before it is encoded.
export const MAX_LANE_BYTES = 1023 * 1024
/** One encoded argument list, result or item. Stream larger data. @limit Values */
export const MAX_VALUE_BYTES = 64 * 1024 * 1024

/** Streaming arguments per call. @limit Streams */
export const MAX_STREAM_ARGUMENTS = 16

/**
 * How a call replies: as its function's kind, over a two-way context, or (`relay`) with the outcomes of a value call
 * that the callee forwards to its descendants.
 */
export type CallKind = FunctionKind | 'context' | 'relay'

export function hasChannel(kind: CallKind | undefined): boolean {
  return kind === 'stream' || kind === 'context'
}

/** A streaming argument: its position, and the type in which the function receives it. */
export type StreamArgument = readonly [index: number, shape: 'iterable' | 'readable']

/** A parsed CALL. `timeoutMs` is the time left until the caller's deadline, or 0 for none. */
export interface CallRequest {
  readonly id: number
  readonly functionId: string
  /** A streaming argument is null. The list is null if it is too large for the lane and has its own stream. */
  readonly args: readonly unknown[] | null
  readonly timeoutMs: number
  readonly kind: CallKind
  readonly streams: readonly StreamArgument[]
  /** The caller's trace context, not yet validated. */
  readonly trace?: unknown
  /** From the caller's interceptors, not yet validated. */
  readonly meta?: unknown
  /** Set if the call's channel is on the lane. */
  readonly isNarrow?: boolean | undefined
  readonly adapts?: boolean
}

/** One exposed function, as `portal.describe()` lists it. */
export interface FunctionDescription {
  readonly id: string
  readonly kind: FunctionKind
}

export type LaneRequest =
  | ({ readonly type: typeof CALL } & CallRequest)
  | {
      readonly type: typeof CANCEL
      readonly id: number
      readonly by: string
      readonly why: string
      readonly cause?: string | undefined
    }
  | { readonly type: typeof EXTEND; readonly id: number; readonly timeoutMs: number }
  | { readonly type: typeof CANCEL_ACTOR; readonly id: number; readonly by: string; readonly why: string }
  | { readonly type: typeof DESCRIBE | typeof STATS | typeof PING | typeof PONG; readonly id: number }
  | { readonly type: typeof KINSHIP; readonly id: number; readonly proof: unknown; readonly grants: unknown }

export type LaneReply =
  | { readonly type: typeof RESULT; readonly id: number; readonly value: unknown }
  | { readonly type: typeof LARGE_OUTCOME | typeof PING | typeof PONG; readonly id: number }
  | { readonly type: typeof CHUNK; readonly id: number; readonly bytes: number }
  | {
      readonly type: typeof FAILURE
      readonly id: number
      readonly failure: EncodedFailure
      /** Index of the streaming argument whose error the function rethrew. */
      readonly source: number | undefined
      /** Whether the function was not started. */
      readonly refused: boolean
    }
  | { readonly type: typeof STOPPING; readonly id: 0; readonly lastId: number; readonly unstarted: readonly unknown[] }
  | {
      readonly type: typeof KINSHIP_BACK
      readonly id: number
      readonly proof: unknown
      readonly waits: boolean
      readonly shares: boolean
      readonly adapts: boolean
    }
  | { readonly type: typeof REFUSAL; readonly id: number; readonly why: string }

export type StreamFrame =
  | { readonly type: typeof HELLO; readonly id: number; readonly part: number; readonly adapts: boolean }
  | { readonly type: typeof PING; readonly targetMs: number }
  | { readonly type: typeof PONG | typeof RECLAIM }
  | { readonly type: typeof ITEM; readonly value: unknown }
  | { readonly type: typeof CREDIT | typeof RETURN; readonly items: number; readonly bytes: number }
  | { readonly type: typeof END; readonly count: number; readonly failed: boolean }
  | { readonly type: typeof STARTED; readonly value: unknown }
  | { readonly type: typeof ITEMS; readonly values: readonly unknown[] }
  | { readonly type: typeof PIECE; readonly piece: Uint8Array; readonly total: number | undefined }
  | { readonly type: typeof BROKEN; readonly failure: EncodedFailure; readonly count: number }

const NO_STREAMS: readonly StreamArgument[] = []
const KINDS: readonly CallKind[] = ['value', 'stream', 'context', 'relay']
/** Characters sent of a refusal, and of each part of a cancel reason. */
export const MAX_REASON_CHARS = 4_096

/** @throws ProtocolError if the frame is not a valid lane request */
export function parseRequest(frame: unknown): LaneRequest {
  const [type, id, a, b, c, d, e, f, g, h, i] = fields(frame)
  if (!isCount(id)) throw new ProtocolError('a lane frame has no request id')
  switch (type) {
    case CALL: {
      const kind = KINDS.find((known) => known === d)
      if (typeof a !== 'string' || (b !== null && !Array.isArray(b)) || !isCount(c) || kind === undefined)
        throw new ProtocolError('a CALL frame has the wrong shape')
      const streams = e === undefined ? NO_STREAMS : streamArguments(e, b?.length ?? Number.MAX_SAFE_INTEGER)
      const isNarrow = typeof h === 'boolean' && hasChannel(kind) ? h : undefined
      return {
        type,
        id,
        functionId: a,
        args: b,
        timeoutMs: c,
        kind,
        streams,
        trace: f,
        meta: g,
        isNarrow,
        adapts: i === true,
      }
    }
    case CANCEL:
      if (id === 0 && isCount(d) && isCount(e)) return { type: EXTEND, id: d, timeoutMs: e }
      return { type, id, by: readText(a), why: readText(b), cause: readCause(c) }
    case CANCEL_ACTOR:
      return { type, id, by: readText(a), why: readText(b) }
    case DESCRIBE:
    case STATS:
    case PING:
    case PONG:
      return { type, id }
    case KINSHIP:
      return { type, id, proof: a, grants: b }
    default:
      throw new ProtocolError(`lane frames of type ${showType(type)} are unknown to this version`)
  }
}

/** @throws ProtocolError if the frame is not a valid lane reply */
export function parseReply(frame: unknown): LaneReply {
  const [type, id, a, b, c, d] = fields(frame)
  if (!isCount(id)) throw new ProtocolError('a lane frame has no request id')
  if (type === RESULT) return { type, id, value: a }
  if (type === LARGE_OUTCOME || type === PING || type === PONG) return { type, id }
  if (type === CHUNK && isCount(a)) return { type, id, bytes: a }
  if (type === FAILURE && id === 0 && isCount(a) && Array.isArray(b))
    return { type: STOPPING, id, lastId: a, unstarted: b }
  if (type === FAILURE)
    return { type, id, failure: a as EncodedFailure, source: isCount(b) ? b : undefined, refused: c === true }
  if (type === KINSHIP_BACK) return { type, id, proof: a, waits: b === true, shares: c === true, adapts: d === true }
  if (type === REFUSAL) return { type, id, why: readText(a) }
  throw new ProtocolError(`lane replies of type ${showType(type)} are unknown to this version`)
}

/** @throws ProtocolError if the frame is not a valid stream frame */
export function parseStreamFrame(frame: unknown): StreamFrame {
  const [type, a, b, c] = fields(frame)
  switch (type) {
    case ITEM:
    case STARTED:
      return { type, value: a }
    case HELLO:
      if (isCount(a) && (b === undefined || isCount(b)))
        return { type, id: a, part: b ?? PART_DATA, adapts: c === true }
      break
    case PING:
      if (isCount(a)) return { type, targetMs: a }
      break
    case PONG:
    case RECLAIM:
      return { type }
    case END:
      if (isCount(a)) return { type, count: a, failed: b === true }
      break
    case ITEMS:
      if (Array.isArray(a) && a.length > 0) return { type, values: a }
      break
    case PIECE:
      if (a instanceof Uint8Array && (b === undefined || isCount(b))) return { type, piece: a, total: b }
      break
    case BROKEN:
      if (isCount(b)) return { type, failure: a as EncodedFailure, count: b }
      break
    case CREDIT:
    case RETURN:
      if (isCount(a) && isCount(b)) return { type, items: a, bytes: b }
      break
    default:
      throw new ProtocolError(`stream frames of type ${showType(type)} are unknown to this version`)
  }
  throw new ProtocolError(`a stream frame of type ${type} has the wrong shape`)
}

function streamArguments(list: unknown, args: number): readonly StreamArgument[] {
  const isOne = (one: unknown): one is StreamArgument =>
    Array.isArray(one) && isCount(one[0]) && one[0] < args && (one[1] === 'iterable' || one[1] === 'readable')
  if (!Array.isArray(list) || list.length > MAX_STREAM_ARGUMENTS || !list.every(isOne))
    throw new ProtocolError('a CALL frame has an invalid list of streaming arguments')
  if (new Set(list.map(([index]) => index)).size < list.length)
    throw new ProtocolError('a CALL frame lists a streaming argument twice')
  return list
}

/** Shows only numbers. Converting a peer's arbitrary value to a string can take minutes, or throw. */
function showType(type: unknown): string {
  return typeof type === 'number' ? String(type) : typeof type
}

function fields(frame: unknown): readonly unknown[] {
  if (Array.isArray(frame)) return frame
  throw new ProtocolError('a frame is not an array')
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function readText(value: unknown): string {
  if (typeof value === 'string') return value.slice(0, MAX_REASON_CHARS)
  throw new ProtocolError('a text field of a frame is not a string')
}
