import { noteBlockEnd } from '../../node/scopes/block-ends.ts'
import { type CallRef, CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { type ClockTimer, now, startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { type ActorRef, Cancelled, DeadlineExceeded } from '../../node/errors/errors.ts'
import type { TraceSpan } from '../../node/scopes/tracing.ts'
import type { AnyFunction, ExposedFunction } from '../functions/exposed.ts'
import type { CallCounter, BatchTime } from '../stats/stats.ts'
import type { HeapAccount } from '../codec/heap-budget.ts'
import type { Need } from '../access/needs.ts'
import { postpone } from '../../node/scopes/holds.ts'
import type { MetaEntries } from '../wire/call-meta.ts'
import type { CallKind } from '../wire/protocol.ts'
import { setStreamed } from '../tracing/call-span.ts'
import type { Channel } from '../streams/channel.ts'

/** An incoming call, and the cancel scope that it runs in. */
export class Task extends CancelScope {
  readonly id: number
  readonly functionId: string
  /** The caller's peer id. */
  readonly peer: string
  readonly span: TraceSpan | undefined
  /** The user for whom the peer has called. */
  user: string | undefined
  /** From the caller's interceptors. */
  meta: MetaEntries | undefined
  /** For a stream with interceptors: the scope that they have put around it, and why an item was not sent. */
  intercepted: { readonly scope: CancelScope; failure?: unknown } | undefined
  /** The key of the entity that is called, for trees. */
  key: string | undefined
  /** `counter` and `began` are unset for built-ins. */
  counter: CallCounter | undefined
  began: BatchTime | undefined
  /** Whether the function was entered. Until then, the caller may safely send the call elsewhere. */
  started = false
  /** What the task leaves once its reply has been sent. */
  countedIn: { delete(task: Task): void } | undefined
  /** Set by the guard, which cancels the task if the caller loses one of them. */
  needs: readonly Need[] | undefined
  /** Counts the decoded arguments and items until the task closes. A small plain call has none. */
  heap: HeapAccount | undefined
  kind: CallKind = 'value'
  /** Whether an orderly end cancels it instead of waiting: a stream, a context or a call that runs a singleton. */
  isEndless = false
  /** The channel of a stream or a context, once it has arrived. */
  channel: Channel | undefined
  #timer: NodeJS.Timeout | ClockTimer | undefined

  constructor(parent: CancelScope, id: number, functionId: string, peer: string, span?: TraceSpan) {
    super(parent)
    this.id = id
    this.functionId = functionId
    this.peer = peer
    this.span = span
  }

  override get call(): CallRef {
    return { id: `${this.peer.slice(-8)}-${this.id}`, functionId: this.functionId }
  }

  /** Runs the served code in this scope and its span. Calls arrive in batches, so it inherits no context from the stack. */
  serve<T>(body: () => T): T {
    const { span } = this
    return this.runInStartContext(span === undefined ? body : () => span.run(body))
  }

  /** Cancels the task at the caller's deadline, which replaces an earlier one. @param timeoutMs 0 for none */
  arm(timeoutMs: number, self: ActorRef): void {
    stopTimer(this.#timer)
    if (timeoutMs === 0) {
      this.deadline = Number.POSITIVE_INFINITY
      return
    }
    const ms = Math.min(timeoutMs, 2 ** 31 - 1)
    const deadline = now() + ms
    this.deadline = deadline
    const late = (): void => {
      this.#timer = postpone(this, deadline, late)
      if (this.#timer !== undefined) return
      const why = `the caller's deadline of ${ms} ms is over`
      this.cancel(new Cancelled(self.name, why, { cause: new DeadlineExceeded(ms) }))
    }
    this.#timer = startTimer(ms, late)
  }

  /** Ends the channel's items. Call this just before the reply, so that both share a write. */
  endChannel(hasFailed: boolean): void {
    const { channel } = this
    if (channel === undefined) return
    this.channel = undefined
    // The task ends now, and a later cut must not cancel it.
    channel.onCut = undefined
    // A stream's consumer checks the outcome after END. A context's readers do not, so END must flag the failure.
    channel.end(hasFailed && this.kind === 'context')
    if (this.span !== undefined) setStreamed(this.span, channel)
  }

  /** @param thrown the call's error, if it has failed */
  override end(thrown?: unknown): void {
    if (this.#timer !== undefined) stopTimer(this.#timer)
    this.countedIn?.delete(this)
    this.countedIn = undefined
    this.heap?.close()
    super.end()
    noteBlockEnd(this, thrown)
  }
}

/** Notes which entity the running call is for. Call it in the exposed function, before that opens a scope. */
export function setServedKey(key: unknown): void {
  const task = currentScope()
  if (task instanceof Task && typeof key === 'string') task.key = key
}

/** Wraps an exposed function, so that its calls wait for `released`. Each can be cancelled meanwhile. */
export function heldUntil(released: Promise<void>, exposed: ExposedFunction): ExposedFunction {
  const call: AnyFunction =
    exposed.kind === 'stream'
      ? async function* (...args: unknown[]): AsyncGenerator<unknown, unknown> {
          await wait(released)
          return yield* exposed.call(...args) as AsyncIterable<unknown>
        }
      : async (...args: unknown[]): Promise<unknown> => {
          await wait(released)
          return await exposed.call(...args)
        }
  return { ...exposed, call }
}

/** A call that ends while it waits has not started, so its caller may send it elsewhere. */
async function wait(released: Promise<void>): Promise<void> {
  const task = currentScope()
  if (task instanceof Task) task.started = false
  await untilCancelled(task, released)
  if (task instanceof Task) task.started = true
}
