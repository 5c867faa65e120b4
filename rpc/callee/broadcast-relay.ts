import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import {
  ActorDied,
  type ActorRef,
  LimitExceeded,
  NotExposed,
  ProtocolError,
  RemoteActorError,
} from '../../node/errors/errors.ts'
import { failAfter } from '../../node/scopes/timeouts.ts'
import * as v from '../../node/input/shapes.ts'
import { decodeFailure, encodeFailure } from '../codec/error-codec.ts'
import type { ReadyRequest } from '../streams/large-values.ts'
import { MAX_VALUE_DEPTH, transferable } from '../codec/transferable.ts'
import { LENDS_PORTALS, readBorrowedId } from '../access/loan-ids.ts'
import { noteRefusal, wasRefused } from '../caller/refusals.ts'
import { checkFunctionId } from '../functions/exposed.ts'
import { isBuiltin } from '../functions/define-builtin.ts'
import type { Interceptor } from '../functions/intercept.ts'

/** Recipients per broadcast message to a root. @limit Internal */
// A larger tree needs several requests.
export const MAX_RELAY_TARGETS = 1_024
/** Broadcast messages in progress for one peer. More wait, or call each recipient directly if none ends for a second. @limit Calls */
export const MAX_RELAYS_PER_PEER = 16
/** Connections that broadcasts open at a time. More wait. @limit Internal */
export const MAX_CONNECTING = 16
/** Nesting levels that a relay adds around arguments and results. */
const RELAY_LEVELS = 2

/** The outcome of one call of a broadcast. */
export type Outcome =
  | { readonly status: 'fulfilled'; readonly value: unknown }
  | { readonly status: 'rejected'; readonly reason: unknown }

/** A call of one function in several actors. */
export interface RelayedCall {
  readonly functionId: string
  readonly args: readonly unknown[]
  /** Timeout per actor in milliseconds, or 0 to rely on the scope's deadline. */
  readonly timeoutMs: number
  /** Those of the actor that broadcasts. A root that relays applies none. */
  readonly interceptors?: readonly Interceptor[] | undefined
}

export interface BroadcastRelayOptions {
  readonly self: ActorRef
  /** Calls a descendant, with a limit on concurrent dials. Returns `undefined` for any other peer. */
  call(peerId: string, call: RelayedCall): Promise<unknown> | undefined
  /** Counts a call that was rejected without running. */
  refused(): void
}

/**
 * Forwards a peer's broadcast to several actors in this root's tree. Each actor checks the function against its own
 * allow-list.
 */
export class BroadcastRelay {
  readonly #options: BroadcastRelayOptions
  readonly #running = new Map<string, number>()

  constructor(options: BroadcastRelayOptions) {
    this.#options = options
  }

  /**
   * Runs one relay in its task's scope. Returns the encoded outcomes in target order.
   *
   * @param stacks whether the peer may see stacks
   * @throws ProtocolError if the request is malformed
   * @throws LimitExceeded if the peer already has {@link MAX_RELAYS_PER_PEER} relays running
   */
  async perform(peer: string, request: ReadyRequest, task: CancelScope, stacks: boolean): Promise<unknown[]> {
    const { targets, call } = readRelay(request)
    // The target sees this root as the caller, so a relayed built-in would run with the rights of its own tree.
    if (isBuiltin(call.functionId)) {
      this.#options.refused()
      throw new NotExposed(call.functionId, `${call.functionId} is built in, and cannot be relayed: call it directly`)
    }
    // Nor may the peer lend or borrow portals in this root's name.
    if (call.functionId.endsWith(LENDS_PORTALS) || readBorrowedId(call.functionId) !== undefined)
      checkFunctionId(call.functionId)
    const running = this.#running.get(peer) ?? 0
    if (running >= MAX_RELAYS_PER_PEER) {
      this.#options.refused()
      throw new LimitExceeded(
        'MAX_RELAYS_PER_PEER',
        `${running} relays of one caller run in ${this.#options.self.name}`,
      )
    }
    this.#running.set(peer, running + 1)
    try {
      const outcomes = await task.run(
        async () => await Promise.all(targets.map(async (id) => await settled(this.#callOne(id, call)))),
      )
      // If the relay was cancelled, the outcomes only reflect that cancel.
      task.throwIfCancelled()
      return outcomes.map((outcome) => encodeOutcome(outcome, this.#options.self, stacks))
    } finally {
      const left = (this.#running.get(peer) ?? 1) - 1
      if (left > 0) this.#running.set(peer, left)
      else this.#running.delete(peer)
    }
  }

  async #callOne(id: string, call: RelayedCall): Promise<unknown> {
    const outcome = this.#options.call(id, call)
    if (outcome !== undefined) return await outcome
    const how = `${this.#options.self.name} no longer has it in its tree; the call was not sent`
    throw new ActorDied({ name: 'an actor', id }, how, { mayHaveRun: false })
  }
}

/** The arguments of a CALL that is a relay. */
export function relayArguments(targets: readonly string[], { args, timeoutMs }: RelayedCall): unknown[] {
  return [targets, timeoutMs, args]
}

/**
 * Checks that arguments can be sent with a relay's extra nesting.
 *
 * @throws InvalidArgument with the path to a value that cannot be sent
 */
export function checkRelayed(args: readonly unknown[]): void {
  for (const [index, arg] of args.entries()) transferable(arg, `args[${index}]`, MAX_VALUE_DEPTH - RELAY_LEVELS)
}

/** Decodes a relay's outcomes, one per target. @throws ProtocolError if they are malformed */
export function readOutcomes(value: unknown, count: number): Outcome[] {
  if (!Array.isArray(value) || value.length !== count)
    throw new ProtocolError('a relay did not return one outcome for each actor')
  return value.map((item: unknown): Outcome => {
    const [kind, content, isRefusal] = Array.isArray(item) ? (item as unknown[]) : []
    if (kind === DONE) return { status: 'fulfilled', value: content }
    if (kind === RAISED) {
      const reason = decodeFailure(content)
      if (isRefusal === true) noteRefusal(reason)
      return { status: 'rejected', reason }
    }
    if (kind === NOT_CALLED) return { status: 'rejected', reason: decodeFailure(content).cause }
    throw new ProtocolError('a relay returned an outcome of an unknown kind')
  })
}

/** Like `Promise.allSettled` for one promise. */
export async function settled(work: Promise<unknown>): Promise<Outcome> {
  try {
    return { status: 'fulfilled', value: await work }
  } catch (reason) {
    return { status: 'rejected', reason }
  }
}

/** Runs `body` with a timeout, or without one for 0. @throws DeadlineExceeded */
export async function failAfterUnlessZero<T>(timeoutMs: number, body: () => Promise<T>): Promise<T> {
  return timeoutMs > 0 ? await failAfter(timeoutMs, body) : await body()
}

const DONE = 0
/** The target's function threw. */
const RAISED = 1
/** The call failed between the root and the target. */
const NOT_CALLED = 2

function encodeOutcome(outcome: Outcome, self: ActorRef, stacks: boolean): unknown[] {
  if (outcome.status === 'rejected') {
    const { reason } = outcome
    return [
      reason instanceof RemoteActorError ? RAISED : NOT_CALLED,
      encodeFailure(reason, self, stacks),
      wasRefused(reason),
    ]
  }
  try {
    // Check each result separately, so that one that is too deep does not fail the others.
    transferable(outcome.value, 'a result', MAX_VALUE_DEPTH - RELAY_LEVELS)
    return [DONE, outcome.value]
  } catch (error) {
    return [NOT_CALLED, encodeFailure(error, self, stacks)]
  }
}

const relayShape = v.exactTuple({
  targets: v.pipe(
    v.list(v.string, MAX_RELAY_TARGETS, 1),
    v.check((ids) => new Set(ids).size === ids.length),
  ),
  timeoutMs: v.integer(0, 2 ** 31 - 1),
  inner: v.matching<unknown[]>('a list', Array.isArray),
})

function readRelay({ functionId, args }: ReadyRequest): { targets: readonly string[]; call: RelayedCall } {
  const { targets, timeoutMs, inner } = v.read(relayShape, args, () => new ProtocolError('a relay has the wrong shape'))
  return { targets, call: { functionId, args: inner, timeoutMs } }
}
