import { isOwnFailure, logUnlessThrown } from '../../node/actor/lost-errors.ts'
import { Cancelled } from '../../node/errors/errors.ts'
import { CancelListener } from '../../node/scopes/cancel-listener.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { OpenCall } from '../../node/scopes/open-work.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import type { Layered } from '../../rpc/caller/call-options.ts'
import type { StreamAttempt } from '../../rpc/caller/deferred-stream.ts'
import { interceptorsFor } from '../../rpc/functions/intercept.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import type { PoolTaskOptions } from './pool-types.ts'
import type { TaskQueue } from './task-queue.ts'

/** The queue or the call that has a task now. */
export interface TaskHolder {
  onTaskCancelled(task: PoolTask): void
}

/** One task, from its submission to its outcome. */
export class PoolTask extends CancelListener {
  readonly functionId: string
  /** The pool's own copy, from the submission on. It is empty if `encoded` has the arguments. */
  args: readonly unknown[]
  encoded: Uint8Array | undefined
  readonly options: Layered<PoolTaskOptions>
  /** Set for an `async function*`. It receives the stream of each attempt, and the task ends when the producer does. */
  readonly onStream: StreamAttempt<unknown> | undefined
  /** A task with a streaming result or argument cannot be batched or run again. */
  readonly hasStreams: boolean
  readonly isTraced = currentTracing() !== undefined
  /** The submitter's context, for interceptors, traces and streams. The task is sent later from other code. */
  readonly context = new SavedContext()
  readonly scope = currentScope()
  readonly outcome = Promise.withResolvers<unknown>()
  holder: TaskHolder | undefined
  /** Why the task was cancelled, and the error that its caller gets for that. */
  cancelled: { readonly reason: Cancelled; readonly error: unknown } | undefined
  /** How often a worker died after it may have started, and how often it was sent and did not start. */
  lostRuns = 0
  lostSends = 0
  /** The workers that have refused this one task, such as for the size of its arguments. */
  refusedBy: Set<object> | undefined
  /** Its queue, and its neighbours there. */
  queue: TaskQueue<PoolTask> | undefined
  previous: PoolTask | undefined
  next: PoolTask | undefined
  #unsubscribe: (() => void) | undefined
  #open: OpenCall | undefined

  constructor(
    functionId: string,
    args: readonly unknown[],
    options: PoolTask['options'],
    onStream?: PoolTask['onStream'],
  ) {
    super()
    this.functionId = functionId
    this.args = args
    this.options = options
    this.onStream = onStream
    this.hasStreams = onStream !== undefined || args.some(isStream)
  }

  /**
   * Whether it may wait in a worker, where a death or a stalled link hides whether it has started. After one death it
   * goes alone, so that another task's crashes cannot use up its attempts.
   */
  get canQueueInWorker(): boolean {
    return this.options.retry === 'idempotent' && this.lostRuns === 0 && !this.needsOwnCall
  }

  /** A batch and a worker's queue use built-in calls, which have no span and pass no `send` interceptor. */
  get needsOwnCall(): boolean {
    return this.isTraced || interceptorsFor('send', this.functionId, this.scope) !== undefined
  }

  get priority(): number {
    return this.options.priority ?? 0
  }

  get doing(): string {
    return `running ${this.functionId} in a pool`
  }

  /** Follows the current scope and the signals, until {@link stopListening}. */
  listen(): void {
    const { signals } = this.options
    // A stream lists itself.
    if (this.onStream === undefined)
      this.#open = this.scope.work?.add(new OpenCall(this, this.outcome.promise, this.scope))
    this.scope.link(this)
    if (signals.length === 0 || this.cancelled !== undefined) return
    this.#unsubscribe = onAbort(signals, (error) =>
      this.cancel(new Cancelled('the caller', 'its signal was aborted'), error),
    )
  }

  /** @param error undefined if it has succeeded */
  stopListening(error: unknown): void {
    const { cancelled, scope } = this
    if (cancelled !== undefined && isOwnFailure(error))
      logUnlessThrown(`the task ${this.functionId} has failed after its cancel`, error, cancelled.reason, scope)
    this.#open?.end(error)
    this.holder = undefined
    this.unlink()
    this.#unsubscribe?.()
  }

  cancel(reason: Cancelled, error: unknown = reason): void {
    if (this.cancelled !== undefined) return
    this.cancelled = { reason, error }
    this.holder?.onTaskCancelled(this)
  }

  protected override onCancelled(reason: Cancelled): void {
    this.cancel(reason)
  }
}
