import {
  ActorDied,
  Cancelled,
  DeadlineExceeded,
  type GreenroomError,
  RemoteActorError,
} from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { startLoopTimer } from '../../node/scopes/clock.ts'
import { HoldableTimer, isHeld } from '../../node/scopes/holds.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { BATCH, type BatchEntry, type BatchReply } from './builtins.ts'
import { type SendObserver, sendObservers } from '../../rpc/caller/intercept-sent.ts'
import { CANCEL_ACK_MS } from '../../rpc/caller/pending-call.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { mayIntercept } from '../../rpc/functions/intercept.ts'
import type { PoolTask, TaskHolder } from './pool-task.ts'
import type { Worker } from './worker.ts'

/**
 * Milliseconds after which the tasks of a batch that have not started go back to the queue, even if no worker is idle.
 * @limit Internal
 */
export const POOL_RECALL_MS = 20

/** Receives each task of a call exactly once. */
export interface TaskSink {
  succeed(task: PoolTask, value: unknown): void
  fail(task: PoolTask, error: unknown): void
  /** The task never started. */
  requeue(task: PoolTask): void
  /** The worker is alive, but would not start the task. */
  refuse(task: PoolTask, worker: Worker, error: unknown): void
  lose(task: PoolTask, death: ActorDied): void
}

/** One call to a worker, which carries one task or a batch. It enforces their timeouts and cancels. */
export class WorkerCall implements TaskHolder, SendObserver {
  protected readonly worker: Worker
  protected readonly tasks: PoolTask[]
  readonly #batch: BatchEntry[] | undefined
  protected readonly sink: TaskSink
  #graceMs = 0
  protected readonly scope: CancelScope
  protected isAnswered = false
  /** The index of the first task without an outcome. */
  #current = 0
  #recallTimer: NodeJS.Timeout | undefined
  #timeout: HoldableTimer | undefined
  #killTimer: LoopTimer | undefined
  #isTimedOut = false
  /** Undefined unless the call passes `send` interceptors. */
  #intercepted: 'unsent' | 'sent' | undefined

  constructor(worker: Worker, tasks: PoolTask[], batch: BatchEntry[] | undefined, sink: TaskSink, graceMs: number) {
    this.worker = worker
    this.tasks = tasks
    this.#batch = batch
    this.sink = sink
    this.scope = CancelScope.beside(tasks[0]!.scope)
    this.#setGrace(graceMs)
    for (const task of tasks) task.holder = this
  }

  /** Resolves when the sink has every task, with those that may have run. Never rejects. */
  async run(): Promise<readonly PoolTask[]> {
    const send = (): Promise<BatchReply> => this.scope.run(() => this.send())
    let reply: BatchReply | { readonly error: unknown }
    try {
      // A batch has several submitters, so it stays in the context of the pool's opener.
      reply = await (this.#batch === undefined ? this.tasks[0]!.context.run(send) : send())
    } catch (error) {
      reply = { error }
    }
    this.isAnswered = true
    this.recall()
    this.#timeout?.stop()
    const task = this.tasks[this.#current]
    if (task !== undefined) {
      if ('error' in reply) await this.#fail(task, reply.error)
      else if (reply.length === 1) this.#succeed(task, reply[0])
      else this.sink.requeue(this.tasks.pop()!)
    }
    this.#killTimer?.stop()
    return this.#intercepted === 'unsent' ? [] : this.tasks
  }

  get taskCount(): number {
    return this.tasks.length
  }

  get lastTask(): PoolTask | undefined {
    return this.tasks.at(-1)
  }

  /** Cancels all of its tasks. */
  cancel(reason: Cancelled): void {
    for (const task of this.tasks.slice(this.#current)) task.cancel(reason)
  }

  onTaskCancelled(task: PoolTask): void {
    this.recall()
    if (task.holder !== this) return
    if (task.options.graceMs !== undefined) this.#setGrace(task.options.graceMs)
    this.scope.cancel(task.cancelled!.reason)
    if (this.#intercepted === undefined) this.armKill(task.functionId, 0)
  }

  onIntercepted(): void {
    this.#intercepted = 'unsent'
  }

  onSent(request: CancelScope): void {
    this.#intercepted = 'sent'
    request.onCancel((reason) => this.armKill(this.tasks[0]!.functionId, 0, reason))
  }

  onAnswered(): void {
    this.#killTimer?.stop()
  }

  explain(error: unknown): unknown {
    const cancelled = this.tasks[this.#current]?.cancelled
    return error === cancelled?.reason ? cancelled?.error : error
  }

  #setGrace(ms: number): void {
    // Timers must hold this with what is added to it.
    this.#graceMs = Math.min(ms, MAX_TIMEOUT_MS / 2)
    // A cancelled call must not give up before the kill, or the worker would count as free.
    this.scope.ackMs = this.#graceMs + CANCEL_ACK_MS
  }

  /** Kills the worker unless the cancelled call ends within its grace period and `extraMs`. */
  protected armKill(functionId: string, extraMs: number, reason: Cancelled = this.scope.reason!): void {
    const why = `${functionId} did not end within ${this.#graceMs} ms of its cancel (${reason.why})`
    this.#killTimer = new LoopTimer(
      this.#graceMs + extraMs,
      () => this.worker.kill(why),
      () => isHeld(this.scope),
    )
  }

  protected async send(): Promise<BatchReply> {
    const { portal, journal } = this.worker
    if (this.#batch !== undefined) {
      journal!.reset()
      this.#recallTimer = setTimeout(() => this.recall(), POOL_RECALL_MS)
      return await ask(portal, BATCH, this.#batch)
    }
    const { functionId, encoded, onStream } = this.tasks[0]!
    const args = encoded === undefined ? this.tasks[0]!.args : (decode(encoded) as unknown[])
    this.armTimeout()
    if (mayIntercept()) sendObservers.set(this.scope, this)
    if (onStream === undefined) return [await portal.call(functionId, ...args)]
    return [await onStream(portal.stream(functionId, ...args))]
  }

  /** Reduces a batch to the one task that may be running: delivers the results before it and requeues the rest. */
  recall(): void {
    if (this.#batch === undefined) return
    clearTimeout(this.#recallTimer)
    for (const result of this.worker.journal!.stopAndRead()) {
      const task = this.tasks[this.#current++]!
      try {
        this.#succeed(task, decode(result))
      } catch (error) {
        this.sink.fail(task, error)
      }
    }
    while (this.tasks.length > this.#current + 1) this.sink.requeue(this.tasks.pop()!)
    this.armTimeout()
  }

  protected armTimeout(): void {
    const task = this.tasks[this.#current]
    const ms = task?.options.timeoutMs
    if (task === undefined || ms === undefined || this.isAnswered) return
    const expire = (): void => {
      if (this.isAnswered || task.cancelled !== undefined) return
      this.#isTimedOut = true
      const late = new DeadlineExceeded(ms, `running ${task.functionId} in ${this.worker.portal.name}`)
      task.cancel(new Cancelled('the caller', `its ${ms} ms were over`), late)
    }
    // A large result or a stream moves only while this process reads. A small one may have arrived already.
    this.#timeout ??= new HoldableTimer(this.scope, ms, () => setImmediate(expire), startLoopTimer)
  }

  #succeed(task: PoolTask, value: unknown): void {
    this.worker.onServed(task.functionId)
    if (this.#isTimedOut) this.sink.fail(task, task.cancelled!.error)
    else this.sink.succeed(task, value)
  }

  async #fail(task: PoolTask, error: unknown): Promise<void> {
    if (wasRefused(error) && ((error as Error).cause as GreenroomError | undefined)?.code === 'DRAINING')
      return this.#onDraining(task)
    const death = await this.#deathBehind(error)
    if (death !== undefined) {
      this.worker.lose(death)
      return this.sink.lose(task, death)
    }
    if (wasRefused(error)) {
      this.tasks.pop()
      return this.sink.refuse(task, this.worker, error)
    }
    if (error instanceof RemoteActorError) this.worker.onServed(task.functionId)
    this.sink.fail(task, this.explain(error))
  }

  /** The worker finishes its other tasks and then exits, upon which it is replaced. */
  #onDraining(task: PoolTask): void {
    this.worker.isDraining = true
    this.sink.lose(task, new ActorDied(this.worker.portal, 'it was drained', { mayHaveRun: false }))
  }

  /** A worker that somebody stops cancels its tasks. A ping tells that from a task that threw `Cancelled` itself. */
  async #deathBehind(error: unknown): Promise<ActorDied | undefined> {
    const { portal } = this.worker
    if (error instanceof ActorDied && error.actor.id === portal.id) return error
    if (!(error instanceof RemoteActorError && error.cause instanceof Cancelled)) return undefined
    return (await this.worker.answers())
      ? undefined
      : new ActorDied(portal, `it was ${error.cause.message}`, { cause: error, mayHaveRun: !wasRefused(error) })
  }
}
