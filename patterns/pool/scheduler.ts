import { pollUntil } from '../../node/async/poll-until.ts'
import {
  ActorDied,
  type ActorRef,
  DeadlineExceeded,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
} from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Drain } from '../../nursery/runtime/drain.ts'
import { interceptedAround } from '../../rpc/caller/intercept-sent.ts'
import { raiseAtCallSite } from '../../rpc/caller/pending-call.ts'
import { refusesFunction } from '../../rpc/caller/refusals.ts'
import { MAX_CALL_ATTEMPTS } from '../../rpc/caller/retry.ts'
import { encodeIfSmall, takeArguments } from '../../rpc/caller/take-arguments.ts'
import { isPerCallError } from '../../rpc/codec/call-site.ts'
import { isPlain } from '../../rpc/codec/transferable.ts'
import { mayIntercept } from '../../rpc/functions/intercept.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import type { PoolStats } from '../../telemetry/pattern-stats.ts'
import { Batcher } from './batcher.ts'
import type { PoolSettings } from './pool-settings.ts'
import type { PoolTask, TaskHolder } from './pool-task.ts'
import { QueuedCall } from './queued-call.ts'
import { TaskQueue } from './task-queue.ts'
import { type TaskSink, WorkerCall } from './worker-call.ts'
import { type Demand, WorkerSet } from './worker-set.ts'
import type { Worker } from './worker.ts'

/** Tasks that wait for a worker. More are refused. @limit Pools */
const MAX_POOL_QUEUE = 2_000_000
/** Workers that may refuse one task, or die before they have started it. @limit Internal */
const MAX_POOL_SENDS = 64

/** Keeps a pool's tasks in one queue, and hands them to workers that are free, or will be when they arrive. */
export class Scheduler implements Demand, TaskHolder, TaskSink {
  readonly workers: WorkerSet
  /** Cancelled when the pool's block ends, to close its maps and streams. */
  readonly streams: CancelScope
  unfinished = 0
  readonly #settings: PoolSettings
  readonly #scope: CancelScope
  /** Batches are sent, and workers started, in the context of the pool's opener and not of the latest submitter. */
  readonly #context = new SavedContext()
  readonly #actorDrain: Drain
  readonly #queue = new TaskQueue<PoolTask>()
  /** By function, the tasks that the free workers have refused or would refuse. Here they hold up no other function. */
  readonly #parked = new Map<string, TaskQueue<PoolTask>>()
  readonly #batcher = new Batcher()
  readonly #calls = new Set<WorkerCall>()
  /** The calls whose tasks an idle worker may take over, oldest first. */
  readonly #recallable = new Set<WorkerCall>()
  readonly #counts = { succeeded: 0, failed: 0, retried: 0 }
  #isWaking = false
  #isHeld = false
  #usesPriorities = false
  #drained: PromiseWithResolvers<void> | undefined

  /** @param scope its cancel ends all tasks and workers */
  constructor(runtime: ActorRuntime, settings: PoolSettings, scope: CancelScope) {
    this.#settings = settings
    this.#scope = scope
    this.#actorDrain = runtime.drain
    this.streams = new CancelScope(scope)
    scope.onCancel((reason) => {
      for (const call of this.#calls) call.cancel(reason)
      for (const queue of this.#queues) while (queue.first !== undefined) queue.first.cancel(reason)
    })
    this.workers = new WorkerSet(runtime, settings, scope, this)
  }

  get figures(): PoolStats {
    const { ready, replaced } = this.workers
    const queued = this.#queued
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

  /** Beyond one task for each slot, maps fill only half of `maxQueue`, so that they do not get other tasks refused. */
  get hasRoomForMaps(): boolean {
    return this.#backlog < Math.floor(this.#settings.maxQueue / 2)
  }

  /** @throws InvalidArgument after the pool's block has ended */
  assertOpen(): void {
    if (this.#drained === undefined) return
    const { name, opener } = this.#settings
    const cure = opener === 'openPool' ? 'inside the block of openPool' : 'before its actor leaves the mesh'
    throw new InvalidArgument(`pool '${name}' has ended: use it ${cure}`)
  }

  /**
   * Queues a task in the current scope, and returns its outcome.
   *
   * @param continuesMap `maxQueue` refuses only the first task of a map
   */
  submit(task: PoolTask, continuesMap = false): Promise<unknown> {
    task.encoded = task.args.every(isPlain) ? undefined : encodeIfSmall(task.args)
    return takeArguments(task.encoded === undefined ? task.args : [], (values) => {
      task.args = values
      return this.#enqueue(task, continuesMap)
    })
  }

  #enqueue(task: PoolTask, continuesMap: boolean): Promise<unknown> {
    const scope = this.#scope.cancelled && this.#drained === undefined ? this.#scope : currentScope()
    if (scope.cancelled) return scope.checkpoint()
    this.#admit(task)
    if (!continuesMap) this.#assertRoom()
    this.unfinished++
    if (task.priority !== 0) this.#usesPriorities = true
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
      this.#context.run(() => this.#dispatch())
    })
  }

  failQueued(error: Error): void {
    for (const queue of this.#queues) while (queue.first !== undefined) this.#drop(queue.first, error)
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
    this.#finish(task, error)
  }

  requeue(task: PoolTask): void {
    if (task.cancelled !== undefined) return this.fail(task, task.cancelled.error)
    task.holder = this
    this.#queue.unshift(task)
    this.wake()
  }

  refuse(task: PoolTask, worker: Worker, error: unknown): void {
    if (refusesFunction(error)) worker.functions!.delete(task.functionId)
    else {
      task.refusedBy ??= new Set()
      task.refusedBy.add(worker)
    }
    if (countSend(task) && this.workers.provide(takerOf(task))) this.#retry(task)
    else this.#failUnstarted(task, worker.portal, error)
  }

  lose(task: PoolTask, death: ActorDied): void {
    if (!death.mayHaveRun) return countSend(task) ? this.#retry(task) : this.#failUnstarted(task, death.actor, death)
    task.lostRuns++
    if (task.lostRuns < MAX_CALL_ATTEMPTS && task.options.retry === 'idempotent') this.#retry(task)
    else this.fail(task, death)
  }

  #retry(task: PoolTask): void {
    this.#counts.retried++
    this.requeue(task)
  }

  /** The error says that the task has not run, which must also be true of its earlier attempts. */
  #failUnstarted(task: PoolTask, actor: ActorRef, cause: unknown): void {
    this.fail(task, task.lostRuns === 0 ? cause : new ActorDied(actor, 'an earlier attempt may have run', { cause }))
  }

  get #queues(): TaskQueue<PoolTask>[] {
    return [...this.#parked.values(), this.#queue]
  }

  get #queued(): number {
    let size = this.#queue.size
    for (const queue of this.#parked.values()) size += queue.size
    return size
  }

  /**
   * The tasks beyond those that the pool runs at once at its full size. The queue's length would not do: it includes
   * tasks that a free worker is about to get, and lacks those that wait in a batch or in a worker.
   */
  get #backlog(): number {
    return this.unfinished - this.workers.slots
  }

  #assertRoom(): void {
    const { name, maxQueue } = this.#settings
    if (this.#backlog < maxQueue) return
    throw new GreenroomError(
      'POOL_FULL',
      `pool '${name}' has no free worker, and its queue is full (maxQueue ${maxQueue}): try later, or raise size or maxQueue`,
    )
  }

  #admit({ hasStreams, options, scope }: PoolTask): void {
    this.assertOpen()
    if (mayIntercept() && interceptedAround(scope).some(({ observer }) => this.#calls.has(observer as WorkerCall)))
      throw new InvalidArgument(
        `a send interceptor holds a worker of pool '${this.#settings.name}', so a task for that pool could wait forever: use another pool or actor`,
      )
    if (hasStreams && options.retry !== undefined)
      throw new InvalidArgument('a task with a streaming result or argument cannot be retried: run it without retry')
    if (this.#queued >= MAX_POOL_QUEUE)
      throw new LimitExceeded(
        'MAX_POOL_QUEUE',
        `${MAX_POOL_QUEUE} tasks wait in pool '${this.#settings.name}': use pool.map, which reads its inputs lazily`,
      )
  }

  #drop(task: PoolTask, error: unknown): void {
    task.queue!.remove(task)
    this.fail(task, error)
  }

  #finish(task: PoolTask, error?: unknown): void {
    task.stopListening(error)
    this.unfinished--
    if (this.unfinished === 0) this.#drained?.resolve()
  }

  /** Keeps the tasks queued while this actor drains. A new call to it may need them, or its stop cancels them. */
  #hold(): void {
    if (this.#isHeld || this.#scope.cancelled) return
    this.#isHeld = true
    for (const call of this.#recallable) call.recall()
    const released = (): void => {
      this.#isHeld = false
      this.wake()
    }
    this.#scope.run(async () => await pollUntil(() => !this.#actorDrain.holdsTasks)).then(released, () => {})
  }

  #dispatch(): void {
    if (this.#actorDrain.holdsTasks) return this.#hold()
    while (this.#queue.first !== undefined) {
      if (this.#sendParked(this.#queue.first.priority)) continue
      if (this.#sendFirst(this.#queue)) continue
      if (this.workers.free() === undefined) {
        this.workers.grow()
        this.#recallOutranked()
        while (this.#sendAhead());
        return
      }
      this.#park(this.#queue.first)
    }
    while (this.#sendParked(-Infinity));
    if (this.#parked.size > 0) {
      this.workers.grow()
      this.#recallOutranked()
    }
    // Any task may turn out to be long, so an idle worker takes over those that wait behind one.
    for (const call of this.#recallable) {
      if (this.#queue.size > 0 || this.workers.free() === undefined) return
      const task = call.lastTask
      if (task !== undefined && this.workers.free(takerOf(task)) === undefined) continue
      this.#recallable.delete(call)
      call.recall()
    }
  }

  /** Takes back the tasks that wait in a batch or in a worker, if a task with a higher priority waits here. */
  #recallOutranked(): void {
    if (!this.#usesPriorities) return
    const highest = Math.max(...this.#queues.map(({ first }) => first?.priority ?? -Infinity))
    for (const call of this.#recallable) {
      if ((call.lastTask?.priority ?? Infinity) >= highest) continue
      this.#recallable.delete(call)
      call.recall()
    }
  }

  /** Sends the parked task with the highest priority that a free worker takes. Returns false if there is none. */
  #sendParked(minPriority: number): boolean {
    if (this.#parked.size === 0) return false
    for (const [functionId, queue] of this.#parked) if (queue.size === 0) this.#parked.delete(functionId)
    const queues = [...this.#parked.values()].sort((a, b) => b.first!.priority - a.first!.priority)
    return queues.some((queue) => queue.first!.priority >= minPriority && this.#sendFirst(queue))
  }

  /** Returns false if the first task has to wait. */
  #sendFirst(queue: TaskQueue<PoolTask>): boolean {
    const accepts = takerOf(queue.first!)
    let worker = this.workers.free(accepts)
    if (worker === undefined) {
      // If no worker will take it, any of them may refuse it. That gives the task its error, and notices a new grant.
      worker = this.workers.free()
      if (worker === undefined || this.workers.provide(accepts)) return false
    }
    const task = queue.first!
    const args = task.canQueueInWorker ? worker.pipeline?.encode(task) : undefined
    if (args === undefined) this.#call(worker, queue)
    else this.#queueIn(worker, task, args)
    return true
  }

  /** Sends the first task to a busy worker on another host. Returns false if it has to wait here. */
  #sendAhead(): boolean {
    const task = this.#queue.first
    if (this.#settings.on === undefined || task?.canQueueInWorker !== true) return false
    const accepts = takerOf(task)
    const worker = this.workers.free((one) => one.pipeline?.hasRoom(task, one.load) === true && accepts(one), Infinity)
    const args = worker?.pipeline!.encode(task)
    if (args !== undefined) this.#queueIn(worker!, task, args)
    return args !== undefined
  }

  #park(task: PoolTask): void {
    const queue = this.#parked.getOrInsertComputed(task.functionId, () => new TaskQueue<PoolTask>())
    this.#queue.remove(task)
    queue.push(task)
  }

  #queueIn(worker: Worker, task: PoolTask, args: Uint8Array): void {
    task.queue!.remove(task)
    const { graceMs, concurrency } = this.#settings
    void this.#run(
      worker,
      new QueuedCall(worker, task, args, this, task.options.graceMs ?? graceMs),
      worker.load >= concurrency,
    )
  }

  #call(worker: Worker, queue: TaskQueue<PoolTask>): void {
    const share = Math.min(worker.tasksLeft, Math.ceil(this.unfinished / this.workers.slots))
    const batch = worker.journal === undefined ? undefined : this.#batcher.plan(queue.first!, share)
    const tasks: PoolTask[] = []
    while (tasks.length < (batch?.length ?? 1)) {
      tasks.push(queue.first!)
      queue.remove(queue.first!)
    }
    void this.#run(worker, new WorkerCall(worker, tasks, batch, this, this.#settings.graceMs), batch !== undefined)
  }

  async #run(worker: Worker, call: WorkerCall, canRecall: boolean): Promise<void> {
    this.#calls.add(call)
    if (canRecall) this.#recallable.add(call)
    const { taskCount } = call
    this.workers.acquire(worker, taskCount)
    const began = performance.now()
    const started = await call.run()
    if (worker.journal !== undefined) this.#batcher.record(started, performance.now() - began)
    this.#calls.delete(call)
    this.#recallable.delete(call)
    this.workers.release(worker, taskCount - started.length)
    this.wake()
  }
}

/** Tells the workers that may start a task from those that are known to refuse it. */
function takerOf({ functionId, refusedBy }: PoolTask): (worker: Worker) => boolean {
  return (worker) => worker.functions?.has(functionId) !== false && refusedBy?.has(worker) !== true
}

/** Counts a send that did not start the task, and returns whether another is allowed. A stream can be read only once. */
function countSend(task: PoolTask): boolean {
  return ++task.lostSends < MAX_POOL_SENDS && !task.args.some(isStream)
}
