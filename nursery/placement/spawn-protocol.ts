import type { Metadata } from '../../discovery/records/metadata.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import { type Why } from '../../node/errors/why-code.ts'
import type { LogLevel } from '../../node/actor/log.ts'
import type { EncodedFailure } from '../../rpc/codec/error-codec.ts'
import type { StackPolicy } from '../../rpc/wire/tree-auth.ts'
import { MAX_REASON_CHARS } from '../../rpc/wire/protocol.ts'
import { type ChildMessage, isParentRequest, type ParentRequest } from '../process/boot-message.ts'
import type { ActorLimits } from '../process/limits.ts'
import type { StepName } from '../events/report.ts'
import type { StartMethod } from '../events/start-method.ts'
import { readCause } from '../../node/history/causes.ts'
import * as v from '../../node/input/shapes.ts'

/** A peer refuses this protocol if it has another version or does not host actors. */
export const SPAWN_PROTOCOL = '/greenroom/spawn/1'

/** Frame types from the owner, first element of each frame; docs/internals/protocol.md has their shapes. */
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

/** Length of a placement id, which the owner chooses at random. @limit Protocol */
export const PLACEMENT_ID_LENGTH = 32
/** Characters per module name. @limit Placement */
export const MAX_MODULE_NAME = 512
/** Modules of an actor on another host. Its `statespace` must be under 1 MiB. @limit Placement */
export const MAX_PLACED_MODULES = 64
/** Maximum addresses sent for an actor or its owner. @limit Protocol */
export const MAX_PLACED_ADDRESSES = 8
/** Maximum bytes in one OUTPUT frame. @limit Protocol */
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
  /** The last release's grace period at an orderly end, which is never 0. */
  readonly normalGraceMs: number
  readonly bootTimeoutMs: number
  readonly limits: ActorLimits
  /** A key shared by the actor, its descendants and its owner. */
  readonly treeKey: Uint8Array
  readonly stacks: StackPolicy
  readonly startMethod: StartMethod
  readonly warmActors: number
  /** Trace context of the spawn. */
  readonly trace: string | undefined
  /** Whether the owner will run a set-up function. */
  readonly hasSetup?: boolean | undefined
  readonly beatMs: number
  readonly lostAfterMs: number
}

/**
 * Why a hosting root refuses. After `full`, `leaving`, `denied` or `module`, try another root. `invalid` is a fault in
 * the request. `unknown` means that the hosting root has no such placement.
 */
export type RefusalCode = v.Infer<typeof refusalCode>
const refusalCode = v.oneOf('full', 'leaving', 'denied', 'module', 'invalid', 'unknown')

/** A hosted actor's lifecycle event. Events are numbered, and replayed after a reconnect. */
export type PlacementEvent =
  | Extract<ChildMessage, { type: 'ready' | 'bootFailed' | 'crashed' | 'cancelled' }>
  | { readonly type: 'step'; readonly step: StepName; readonly why: string }
  /** The hosting root is stopping the actor on its own initiative. */
  | ({ readonly type: 'givenUp' } & Why)
  /** `planned` says why, if the end was planned. `cutOff` names clean-up that has run out of time. */
  | {
      readonly type: 'exited'
      readonly how: string
      readonly code: number | null
      readonly planned?: string | undefined
      readonly cutOff?: string | undefined
    }

/** The actor's IPC messages that a hosting root relays to the owner. It handles all others itself. */
export type RelayedReply = Extract<ChildMessage, { type: 'described' | 'recalled' | 'observed' | 'heard' }>

const { count } = v
const text = v.map(v.string, (whole) => whole.slice(0, MAX_REASON_CHARS))
const note = v.lenient(text)
const whyCode = note
const placement = v.text(PLACEMENT_ID_LENGTH, PLACEMENT_ID_LENGTH)
const failure = v.unchecked<EncodedFailure>()

const event: v.Shape<PlacementEvent> = v.variant('type', [
  v.object({
    type: v.oneOf('ready'),
    target: v.object({ name: text, id: text, addresses: v.list(text, MAX_PLACED_ADDRESSES) }),
  }),
  v.map(
    v.object({ type: v.oneOf('bootFailed'), failure, module: v.optional(text), advice: v.lenient(text) }),
    (read) => ({
      ...read,
      module: read.module,
    }),
  ),
  v.object({ type: v.oneOf('crashed'), failure }),
  v.object({ type: v.oneOf('cancelled'), by: text, why: text, whyCode }),
  v.object({ type: v.oneOf('step'), step: v.oneOf('cancel', 'SIGTERM', 'SIGKILL'), why: text }),
  v.object({ type: v.oneOf('givenUp'), why: text, whyCode }),
  v.object({ type: v.oneOf('exited'), how: text, code: v.nullable(v.number), planned: note, cutOff: note }),
])

// Requests and replies are relayed whole. Their receiver checks the other fields.
const requestHead = v.object({ request: v.optional(count) })
const request = v.matching<ParentRequest>(
  'a known request',
  (value) => v.fits(requestHead, value) && isParentRequest(value as ParentRequest),
)
const items = v.list(v.object({}))
const replyHead = v.variant('type', [
  v.object({ type: v.oneOf('heard'), what: v.oneOf('observe', 'logLevel') }),
  v.object({ type: v.oneOf('described'), request: count, tree: v.object({ pid: v.number }) }),
  v.object({ type: v.oneOf('recalled'), request: count, items }),
  v.object({ type: v.oneOf('observed'), items }),
])
const reply = v.matching<RelayedReply>('a known reply', (value) => v.fits(replyHead, value))

export type OwnerFrame = Readonly<v.Infer<typeof ownerFrame>>
const ownerFrame = v.variant('type', [
  // The hosting root validates the order later, so that it can refuse with a reason.
  v.tuple({ type: v.oneOf(SPAWN), placement, order: v.unchecked() }),
  // Resumes after a lost connection. `heard` is the number of the last event received.
  v.tuple({ type: v.oneOf(RESUME), placement, heard: count }),
  v.tuple({
    type: v.oneOf(END),
    by: text,
    why: text,
    isNormal: v.map(v.unchecked(), (value) => value === true),
    cause: v.map(v.unchecked(), readCause),
    whyCode,
    finishMs: v.lenient(count),
  }),
  v.tuple({ type: v.oneOf(BEAT_BACK), beat: count }),
  v.tuple({ type: v.oneOf(PASS), message: request }),
])

const hostFrame = v.variant('type', [
  v.tuple({ type: v.oneOf(ACCEPTED), pid: count }),
  v.tuple({ type: v.oneOf(REFUSED), code: v.map(v.lenient(refusalCode), (code) => code ?? 'invalid'), why: text }),
  v.tuple({ type: v.oneOf(BEAT), beat: count }),
  v.tuple({ type: v.oneOf(TOLD), number: count, event }),
  v.tuple({ type: v.oneOf(PASSED), message: reply }),
  v.tuple({ type: v.oneOf(OUTPUT), fd: v.oneOf(1, 2), bytes: v.bytes(0, MAX_OUTPUT_PIECE) }),
])

/** @throws ProtocolError if the frame is malformed */
export function parseOwnerFrame(frame: unknown): OwnerFrame {
  return v.read(ownerFrame, frame, malformed)
}

/** @throws ProtocolError if the frame is malformed */
export function parseHostFrame(frame: unknown): Readonly<v.Infer<typeof hostFrame>> {
  return v.read(hostFrame, frame, malformed)
}

function malformed(why: string): ProtocolError {
  return new ProtocolError(`a spawn frame is malformed: ${why}`)
}
