import type { Metadata } from '../../discovery/records/metadata.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import type { LogLevel } from '../../node/actor/log.ts'
import type { EncodedFailure } from '../../rpc/codec/error-codec.ts'
import type { StackPolicy } from '../../rpc/wire/tree-auth.ts'
import { MAX_REASON_CHARS } from '../../rpc/wire/protocol.ts'
import { type ChildMessage, isParentRequest, type ParentRequest } from '../process/boot-message.ts'
import type { ActorLimits } from '../process/limits.ts'
import type { StepName } from '../events/report.ts'
import type { StartMethod } from '../events/start-method.ts'
import { readCause } from '../../node/history/causes.ts'

/** A peer refuses this protocol if it has another version or does not host actors. */
export const SPAWN_PROTOCOL = '/greenroom/spawn/1'

/** Frame types from the owner, first element of each frame; docs/protocol.md has their shapes. */
export const SPAWN = 1
export const RESUME = 2
export const END = 3
export const BEAT_BACK = 4
export const PASS = 5
/** Frame types from the hosting root. */
export const ACCEPTED = 16
export const REFUSED = 17
export const BEAT = 18
export const TOLD = 19
export const PASSED = 20
export const OUTPUT = 21

/** Length of a placement id, which the owner chooses at random. @limit Internal */
export const PLACEMENT_ID_LENGTH = 32
/** Characters per module name. @limit Placement */
export const MAX_MODULE_NAME = 512
/** Modules of an actor on another host. Its `statespace` must be under 1 MiB. @limit Placement */
export const MAX_PLACED_MODULES = 64
/** Maximum addresses sent for an actor or its owner. @limit Internal */
export const MAX_PLACED_ADDRESSES = 8
/** Maximum bytes in one OUTPUT frame. @limit Internal */
export const MAX_OUTPUT_PIECE = 64 * 1024

/** A module named by package (`some-package/worker.js`) or relative to the hosting root's directory (`./worker.js`). */
export interface ModuleName {
  readonly name: string
  /** The namespace that it exposes. Missing if only the hosting root has the module. */
  readonly namespace: string | undefined
}

/** A request to a hosting root to start an actor. */
export interface SpawnOrder {
  /** The actor whose nursery owns the new one. Its peer id comes from the stream. */
  readonly owner: { readonly name: string; readonly addresses: readonly string[] }
  readonly name: string
  readonly modules: readonly ModuleName[]
  readonly statespace: Record<string, unknown>
  readonly metadata: Metadata
  readonly logLevel: LogLevel
  readonly graceMs: number
  /** Milliseconds that calls in flight get in a drain. */
  readonly drainMs?: number | undefined
  /** The grace period at a normal end, such as that of a finished one-shot; default `graceMs`. */
  readonly normalGraceMs?: number
  readonly bootTimeoutMs: number
  readonly limits: ActorLimits
  /** A key shared by the actor, its descendants and its owner. */
  readonly treeKey: Uint8Array
  readonly stacks: StackPolicy
  readonly startMethod: StartMethod
  readonly warmActors: number
  /** Trace context of the spawn. */
  readonly trace: string | undefined
  /**
   * Whether the owner will run a set-up function. An older hosting root ignores this, and its actor lacks the built-in.
   */
  readonly hasSetup?: boolean | undefined
  readonly beatMs: number
  readonly lostAfterMs: number
}

/**
 * Why a hosting root refuses. After `full`, `leaving`, `denied` or `module`, try another root. `invalid` is a fault in
 * the request. `unknown` means that the hosting root has no such placement.
 */
export type RefusalCode = 'full' | 'leaving' | 'denied' | 'module' | 'invalid' | 'unknown'
const REFUSAL_CODES: readonly string[] = [
  'full',
  'leaving',
  'denied',
  'module',
  'invalid',
  'unknown',
] satisfies RefusalCode[]

/** A hosted actor's lifecycle event. Events are numbered, and replayed after a reconnect. */
export type PlacementEvent =
  | Extract<ChildMessage, { type: 'ready' | 'bootFailed' | 'crashed' | 'cancelled' }>
  | { readonly type: 'step'; readonly step: StepName; readonly why: string }
  /** The hosting root is stopping the actor on its own initiative. */
  | { readonly type: 'givenUp'; readonly why: string }
  /** `planned` says why, if the end was planned. Older hosting roots omit it. */
  | {
      readonly type: 'exited'
      readonly how: string
      readonly code: number | null
      readonly planned?: string | undefined
    }

export type OwnerFrame =
  /** The hosting root validates the order later, so that it can refuse with a reason. */
  | { readonly type: typeof SPAWN; readonly placement: string; readonly order: unknown }
  /** Resumes after a lost connection. `heard` is the number of the last event received. */
  | { readonly type: typeof RESUME; readonly placement: string; readonly heard: number }
  | {
      readonly type: typeof END
      readonly by: string
      readonly why: string
      readonly isNormal: boolean
      readonly cause?: string | undefined
    }
  | { readonly type: typeof BEAT_BACK; readonly beat: number }
  | { readonly type: typeof PASS; readonly message: ParentRequest }

export type HostFrame =
  | { readonly type: typeof ACCEPTED; readonly pid: number }
  | { readonly type: typeof REFUSED; readonly code: RefusalCode; readonly why: string }
  | { readonly type: typeof BEAT; readonly beat: number }
  | { readonly type: typeof TOLD; readonly number: number; readonly event: PlacementEvent }
  | { readonly type: typeof PASSED; readonly message: RelayedReply }
  | { readonly type: typeof OUTPUT; readonly fd: 1 | 2; readonly bytes: Uint8Array }

/** The actor's IPC messages that a hosting root relays to the owner. It handles all others itself. */
export type RelayedReply = Extract<ChildMessage, { type: 'described' | 'recalled' | 'observed' | 'heard' }>

/** @throws ProtocolError if the frame is malformed */
export function parseOwnerFrame(frame: unknown): OwnerFrame {
  const [type, a, b, c, d] = fields(frame)
  switch (type) {
    case SPAWN:
      return { type, placement: placementId(a), order: b }
    case RESUME:
      return { type, placement: placementId(a), heard: count(b) }
    case END:
      return { type, by: text(a), why: text(b), isNormal: c === true, cause: readCause(d) }
    case BEAT_BACK:
      return { type, beat: count(a) }
    case PASS:
      return { type, message: parseRequest(a) }
    default:
      throw new ProtocolError(`spawn frames of type ${typeof type === 'number' ? type : typeof type} are unknown`)
  }
}

/** @throws ProtocolError if the frame is malformed */
export function parseHostFrame(frame: unknown): HostFrame {
  const [type, a, b] = fields(frame)
  switch (type) {
    case ACCEPTED:
      return { type, pid: count(a) }
    case REFUSED:
      return { type, code: REFUSAL_CODES.includes(String(a)) ? (a as RefusalCode) : 'invalid', why: text(b) }
    case BEAT:
      return { type, beat: count(a) }
    case TOLD:
      return { type, number: count(a), event: parseEvent(b) }
    case PASSED:
      return { type, message: parseReply(a) }
    case OUTPUT:
      if ((a === 1 || a === 2) && b instanceof Uint8Array && b.byteLength <= MAX_OUTPUT_PIECE)
        return { type, fd: a, bytes: b }
      throw new ProtocolError('an OUTPUT frame has the wrong shape')
    default:
      throw new ProtocolError(`spawn replies of type ${typeof type === 'number' ? type : typeof type} are unknown`)
  }
}

function parseEvent(value: unknown): PlacementEvent {
  const event = object(value)
  const { type } = event
  switch (type) {
    case 'ready': {
      const { name, id, addresses } = object(event['target'])
      if (!Array.isArray(addresses) || addresses.length > MAX_PLACED_ADDRESSES)
        throw new ProtocolError('the address list of an actor is missing or too long')
      return { type, target: { name: text(name), id: text(id), addresses: addresses.map(text) } }
    }
    case 'bootFailed': {
      const module = event['module'] === undefined ? undefined : text(event['module'])
      return { type, failure: event['failure'] as EncodedFailure, module }
    }
    case 'crashed':
      return { type, failure: event['failure'] as EncodedFailure }
    case 'cancelled':
      return { type, by: text(event['by']), why: text(event['why']) }
    case 'step': {
      const { step } = event
      if (step === 'cancel' || step === 'SIGTERM' || step === 'SIGKILL') return { type, step, why: text(event['why']) }
      break
    }
    case 'givenUp':
      return { type, why: text(event['why']) }
    case 'exited': {
      const { code } = event
      const planned = typeof event['planned'] === 'string' ? text(event['planned']) : undefined
      if (code === null || typeof code === 'number') return { type, how: text(event['how']), code, planned }
    }
  }
  throw new ProtocolError('a TOLD frame has the wrong shape')
}

function parseRequest(value: unknown): ParentRequest {
  const { request } = object(value)
  if (!isParentRequest(value as ParentRequest)) throw new ProtocolError('a PASS frame has an unknown request type')
  if (request !== undefined) count(request)
  return value as ParentRequest
}

function parseReply(value: unknown): RelayedReply {
  const { type, request, tree, items, what } = object(value)
  if (type === 'heard' && (what === 'observe' || what === 'logLevel')) return value as RelayedReply
  if (type === 'described' && typeof object(tree)['pid'] === 'number' && count(request) >= 0)
    return value as RelayedReply
  if (!Array.isArray(items) || (type !== 'observed' && type !== 'recalled'))
    throw new ProtocolError('a PASSED frame has the wrong shape')
  for (const item of items) object(item)
  if (type === 'recalled') count(request)
  return value as RelayedReply
}

function fields(frame: unknown): readonly unknown[] {
  if (Array.isArray(frame)) return frame
  throw new ProtocolError('a frame is not an array')
}

function object(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  throw new ProtocolError('a frame field must be an object')
}

function count(value: unknown): number {
  if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number
  throw new ProtocolError('a frame field must be a non-negative integer')
}

function placementId(value: unknown): string {
  if (typeof value === 'string' && value.length === PLACEMENT_ID_LENGTH) return value
  throw new ProtocolError('a placement id is missing or invalid')
}

function text(value: unknown): string {
  if (typeof value === 'string') return value.slice(0, MAX_REASON_CHARS)
  throw new ProtocolError('a frame field must be a string')
}
