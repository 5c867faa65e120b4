import { ActorDied, DeadlineExceeded, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { raiseAtCallSite } from '../../rpc/caller/pending-call.ts'
import { MAX_CALL_ATTEMPTS } from '../../rpc/caller/retry.ts'
import { isPerCallError } from '../../rpc/codec/call-site.ts'
import { leaveArguments } from '../../rpc/streams/argument-pumps.ts'
import type { PoolFigures } from '../../telemetry/pattern-figures.ts'
import { Batcher } from './batcher.ts'
import type { PoolSettings } from './pool-settings.ts'
import type { PoolTask, TaskHolder } from './pool-task.ts'
import { TaskQueue } from './task-queue.ts'
import { type TaskSink, WorkerCall } from './worker-call.ts'
import { type Demand, WorkerSet } from './worker-set.ts'
import type { Worker } from './worker.ts'

/** Tasks that may wait for a worker. */
export const MAX_POOL_QUEUE = 2_000_000
/** Dead workers that one task may be offered to without having started. */
export const MAX_POOL_SENDS = 64

/** Keeps a pool's tasks in one queue, and hands them only to workers that are free. */
export class Scheduler implements Demand, TaskHolder, TaskSink {
  readonly workers: WorkerSet
  /** Cancelled when the pool's block ends, to close its maps and streams. */
  readonly streams: CancelScope
  unfinished = 0
  readonly #settings: PoolSettings
  readonly #scope: CancelScope
  readonly #queue = new TaskQueue()
  readonly #batcher = new Batcher()
  readonly #calls = new Set<WorkerCall>()
  /** The calls whose tasks an idle worker may take over, oldest first. */
  readonly #batches = new Set<WorkerCall>()
  readonly #counts = { succeeded: 0, failed: 0, retried: 0 }
  #isWaking = false
  #drained: PromiseWithResolvers<void> | undefined

  /** @param scope its cancel ends all tasks and workers */
  constructor(runtime: ActorRuntime, settings: PoolSettings, scope: CancelScope) {
    this.#settings = settings
    this.#scope = scope
    this.streams = new CancelScope(scope)
    scope.onCancel((reason) => {
      for (const call of this.#calls) call.cancel(reason)
      while (this.#queue.first !== undefined) this.#queue.first.cancel(reason)
    })
    this.workers = new WorkerSet(runtime, settings, scope, this)
  }

  get figures(): PoolFigures {
    const { ready, replaced } = this.workers
    const queued = this.#queue.size
    const running = this.unfinished - queued
    return {
      kind: 'pool',
      name: this.#settings.name,
      workers: ready.length,
      running,
      queued,
      replaced,
      ...this.#counts,
    }
  }

  /** How many tasks of a function keep the workers busy: one call each in flight, and one waiting. */
  capacityFor(functionId: string): number {
    return 2 * this.workers.slots * this.#batcher.sizeFor(functionId)
  }

  /** @throws InvalidArgument after the pool's block has ended */
  assertOpen(): void {
    if (this.#drained !== undefined)
      throw new InvalidArgument(`pool '${this.#settings.name}' has ended: use it inside the block of openPool`)
  }

  /** Queues a task in the current scope, and returns its outcome. */
  submit(task: PoolTask): Promise<unknown> {
    const scope = this.#scope.cancelled && this.#drained === undefined ? this.#scope : currentScope()
    if (scope.cancelled) return scope.checkpoint()
    try {
      this.#admit(task)
    } catch (error) {
      return Promise.reject(error)
    }
    this.unfinished++
    task.holder = this
    this.#queue.push(task)
    task.listen()
    this.wake()
    return task.outcome.promise
  }

  /** Refuses new tasks, closes maps and streams, and waits for the other tasks. */
  async drain(): Promise<void> {
    this.#drained ??= Promise.withResolvers<void>()
    this.streams.cancel('the block of its pool has ended')
    if (this.unfinished > 0) await this.#drained.promise
  }

  /** Dispatches after the pending microtasks, so that the tasks which they submit can share a batch. */
  wake(): void {
    if (this.#isWaking) return
    this.#isWaking = true
    process.nextTick(() => {
      this.#isWaking = false
      this.#dispatch()
    })
  }

  failQueued(error: Error): void {
    while (this.#queue.first !== undefined) this.#drop(this.#queue.first, error)
  }

  onTaskCancelled(task: PoolTask): void {
    noteInterrupted(task.cancelled!.reason, `waiting for a worker of pool '${this.#settings.name}'`)
    this.#drop(task, task.cancelled!.error)
  }

  succeed(task: PoolTask, value: unknown): void {
    this.#counts.succeeded++
    task.outcome.resolve(value)
    this.#finish(task)
  }

  fail(task: PoolTask, error: unknown): void {
    if (error !== task.cancelled?.error || error instanceof DeadlineExceeded) this.#counts.failed++
    if (isPerCallError(error)) task.outcome.resolve(raiseAtCallSite(error))
    else task.outcome.reject(error)
    this.#finish(task)
  }

  requeue(task: PoolTask): void {
    if (task.cancelled !== undefined) return this.fail(task, task.cancelled.error)
    task.holder = this
    this.#queue.unshift(task)
    this.wake()
  }

  lose(task: PoolTask, death: ActorDied): void {
    const again = death.mayHaveRun
      ? ++task.lostRuns < MAX_CALL_ATTEMPTS && task.options.retry === 'idempotent'
      : ++task.lostSends < MAX_POOL_SENDS && !task.hasStreams
    if (again) {
      this.#counts.retried++
      this.requeue(task)
    } else if (death.mayHaveRun || task.lostRuns === 0) this.fail(task, death)
    else this.fail(task, new ActorDied(death.actor, 'an earlier attempt may have run', { cause: death }))
  }

  #admit({ hasStreams, options }: PoolTask): void {
    this.assertOpen()
    if (hasStreams && options.retry !== undefined)
      throw new InvalidArgument('a task with a streaming result or argument cannot be retried: run it without retry')
    if (this.#queue.size >= MAX_POOL_QUEUE)
      throw new LimitExceeded(
        'MAX_POOL_QUEUE',
        `${MAX_POOL_QUEUE} tasks wait in pool '${this.#settings.name}': use pool.map, which reads its inputs lazily`,
      )
  }

  #drop(task: PoolTask, error: unknown): void {
    this.#queue.remove(task)
    if (task.hasStreams) leaveArguments(task.args).catch(() => {})
    this.fail(task, error)
  }

  #finish(task: PoolTask): void {
    task.stopListening()
    if (--this.unfinished === 0) this.#drained?.resolve()
  }

  #dispatch(): void {
    while (this.#queue.size > 0) {
      const worker = this.workers.free()
      if (worker === undefined) return this.workers.grow()
      void this.#call(worker)
    }
    // Any task of a batch may turn out to be long, so an idle worker takes over those that have not started.
    for (const call of this.#batches) {
      if (this.#queue.size > 0 || this.workers.free() === undefined) return
      this.#batches.delete(call)
      call.recall()
    }
  }

  async #call(worker: Worker): Promise<void> {
    const share = Math.ceil(this.unfinished / this.workers.slots)
    const batch = worker.journal === undefined ? undefined : this.#batcher.plan(this.#queue.first!, share)
    const tasks: PoolTask[] = []
    while (tasks.length < (batch?.length ?? 1)) {
      tasks.push(this.#queue.first!)
      this.#queue.remove(this.#queue.first!)
    }
    const call = new WorkerCall(worker, tasks, batch, this, this.#settings.graceMs)
    this.#calls.add(call)
    if (batch !== undefined) this.#batches.add(call)
    worker.beginCall()
    const began = performance.now()
    const started = await call.run()
    if (worker.journal !== undefined) this.#batcher.record(started, performance.now() - began)
    this.#calls.delete(call)
    this.#batches.delete(call)
    this.workers.release(worker)
    this.wake()
  }
}
