import { AsyncLocalStorage } from 'node:async_hooks'
import { Cancelled } from '../../node/errors/errors.ts'
import { CancelListener } from '../../node/scopes/cancel-listener.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { currentTracing } from '../../node/scopes/tracing.ts'
import type { RemoteStream } from '../../rpc/caller/remote-stream.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import type { PoolTaskOptions } from './pool-types.ts'

/** The queue or the call that has a task now. */
export interface TaskHolder {
  onTaskCancelled(task: PoolTask): void
}

/** A signal gets one listener for all its tasks, because adding a listener takes time for each one that it has. */
const tasksOfSignals = new WeakMap<AbortSignal, Set<PoolTask>>()

function onAbort(this: AbortSignal): void {
  for (const task of tasksOfSignals.get(this) ?? []) task.abort()
}

/** One task, from its submission to its outcome. */
export class PoolTask extends CancelListener {
  readonly functionId: string
  readonly args: readonly unknown[]
  readonly options: PoolTaskOptions
  /** Set for an `async function*`. It receives the stream, and the task ends when the producer does. */
  readonly onStream: ((stream: RemoteStream<unknown>) => void) | undefined
  /** A task with a streaming result or argument cannot be batched or sent again. */
  readonly hasStreams: boolean
  /** Restores the submitter's trace, since the task is sent later from other code. */
  readonly inTrace = currentTracing() === undefined ? undefined : AsyncLocalStorage.snapshot()
  readonly scope = currentScope()
  readonly outcome = Promise.withResolvers<unknown>()
  holder: TaskHolder | undefined
  /** Why the task was cancelled, and the error that its caller gets for that. */
  cancelled: { readonly reason: Cancelled; readonly error: unknown } | undefined
  /** How often it met a dead worker after it may have started, and before. */
  lostRuns = 0
  lostSends = 0
  /** Its neighbours in the queue. */
  previous: PoolTask | undefined
  next: PoolTask | undefined

  constructor(functionId: string, args: readonly unknown[], options: PoolTaskOptions, onStream?: PoolTask['onStream']) {
    super()
    this.functionId = functionId
    this.args = args
    this.options = options
    this.onStream = onStream
    this.hasStreams = onStream !== undefined || args.some(isStream)
  }

  /** Follows the current scope and the signal, until {@link stopListening}. */
  listen(): void {
    const { signal } = this.options
    if (signal !== undefined) {
      tasksOfSignals.set(signal, (tasksOfSignals.get(signal) ?? new Set<PoolTask>()).add(this))
      signal.addEventListener('abort', onAbort)
    }
    this.scope.link(this)
    if (signal?.aborted === true) this.abort()
  }

  stopListening(): void {
    this.holder = undefined
    this.unlink()
    const { signal } = this.options
    if (signal === undefined) return
    const tasks = tasksOfSignals.get(signal)!
    tasks.delete(this)
    if (tasks.size === 0) signal.removeEventListener('abort', onAbort)
  }

  cancel(reason: Cancelled, error: unknown = reason): void {
    if (this.cancelled !== undefined) return
    this.cancelled = { reason, error }
    this.holder?.onTaskCancelled(this)
  }

  /** Cancels the task for its signal. */
  abort(): void {
    this.cancel(new Cancelled('the caller', 'its signal was aborted'), this.options.signal?.reason)
  }

  protected override onCancelled(reason: Cancelled): void {
    this.cancel(reason)
  }
}
