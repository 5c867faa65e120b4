import { areaLog } from '../../node/actor/log.ts'
import { ActorDied, type Cancelled, describeError, GreenroomError, showActor } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { now, startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { noHost } from '../../nursery/placement/host-choice.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { POOL_BACKOFF_MAX_MS, type PoolHost, PoolHosts } from './pool-hosts.ts'
import { MAX_POOL_SIZE, type PoolSettings } from './pool-settings.ts'
import { Worker } from './worker.ts'

/** What the workers need from the scheduler. */
export interface Demand {
  /** Tasks that are queued or running. */
  readonly unfinished: number
  /** A worker may have become free, or the workers have changed. */
  wake(): void
  /** No worker can be started. */
  failQueued(error: Error): void
}

/** Keeps the right number of workers, spread over the matching hosting roots, until the scope is cancelled. */
export class WorkerSet {
  /** Workers that died or were killed. */
  replaced = 0
  /** The death of the first worker whose clean-up was cut off. */
  cutOff: unknown
  readonly #runtime: ActorRuntime
  readonly #settings: PoolSettings
  readonly #scope: CancelScope
  readonly #demand: Demand
  readonly #hosts: PoolHosts
  /** Every worker that has not exited, oldest first. */
  readonly #all = new Set<Worker>()
  /** Spent workers that finish their last tasks beside their replacements. At most as many as the pool's size. */
  readonly #overlapping = new Set<Worker>()
  readonly #log = areaLog('nursery')
  readonly #adjust = (): void => this.#scope.run(() => this.#reconcile())
  readonly #onChange = (): void => {
    this.#adjust()
    this.#demand.wake()
  }
  #max = 0
  /** Workers that count towards the pool's size. */
  #live = 0
  #opening: PromiseWithResolvers<void> | undefined
  #bootError: unknown
  /** Logs a local start that failed during the opening. If the opening fails too, it throws the error instead. */
  #reportAtOpening: (() => void) | undefined
  #idleTimer: ReturnType<typeof startTimer> | undefined
  #waitTimer: ReturnType<typeof startTimer> | undefined
  #hasWaited = false

  constructor(runtime: ActorRuntime, settings: PoolSettings, scope: CancelScope, demand: Demand) {
    this.#runtime = runtime
    this.#settings = settings
    this.#scope = scope
    this.#demand = demand
    this.#hosts = new PoolHosts(runtime, settings, scope, this.#onChange)
    scope.onCancel((reason) => {
      stopTimer(this.#idleTimer)
      stopTimer(this.#waitTimer)
      this.#opening?.reject(reason)
    })
  }

  get ready(): Worker[] {
    return [...this.#all].filter(({ state }) => state === 'ready')
  }

  /** How many calls the pool runs at once at its full size. */
  get slots(): number {
    return this.#max * this.#settings.concurrency
  }

  /** Starts the first workers. @throws if none of them starts */
  async open(): Promise<void> {
    this.#scope.throwIfCancelled()
    this.#opening = Promise.withResolvers<void>()
    const { promise } = this.#opening
    this.#adjust()
    await promise
  }

  /** Also cuts short the orderly end of workers whose scopes are cancelled already. */
  cancel(reason: Cancelled): void {
    for (const worker of this.#all) worker.cancel(reason)
  }

  /** Resolves when every worker has exited. Cancel the scope first. */
  async closed(): Promise<void> {
    await Promise.all([...this.#all].map(({ ended }) => ended))
  }

  /** How many tasks of a function all workers take ahead. */
  aheadFor(functionId: string): number {
    if (this.#settings.on === undefined) return 0
    let tasks = 0
    for (const { pipeline } of this.#all) tasks += pipeline?.depthFor(functionId) ?? 0
    return tasks
  }

  /** The least loaded worker with room for a call. Older ones are preferred, so that surplus workers stay idle. */
  free(accepts?: (worker: Worker) => boolean, maxLoad: number = this.#settings.concurrency): Worker | undefined {
    if (this.#overlapping.size > 0 && this.#busySlots >= this.slots) return undefined
    let best: Worker | undefined
    for (const worker of this.#all) {
      if (worker.state !== 'ready' || worker.isSuspect || worker.isDraining || worker.tasksLeft === 0) continue
      if (worker.load >= (best?.load ?? maxLoad) || accepts?.(worker) === false) continue
      if (worker.load === 0) return worker
      best = worker
    }
    return best
  }

  /**
   * Whether a worker that `accepts` exists or is expected. If none does, this tries the hosting roots that have no
   * worker.
   */
  provide(accepts: (worker: Worker) => boolean): boolean {
    const hosts = this.#hosts.all
    const isExpected = (): boolean => hosts.some((host) => host.isRecovering || host.workers.values().some(accepts))
    if (isExpected()) return true
    for (const host of hosts) {
      const isUntried = host.workers.size === 0 && host.failures + host.crashes === 0
      if (isUntried && this.#live < this.#max && !this.#scope.cancelled) this.#scope.run(() => this.#start(host))
    }
    return isExpected()
  }

  /** Called when tasks wait and no worker is free. */
  grow(): void {
    if (this.#live < this.#max) this.#adjust()
  }

  /** Called when a call begins. */
  acquire(worker: Worker, tasks: number): void {
    worker.beginCall(tasks)
    this.#recycleIfSpent(worker)
  }

  /** Called when a call has ended. */
  release(worker: Worker, unstartedTasks: number): void {
    worker.endCall(unstartedTasks)
    this.#recycleIfSpent(worker)
    if (this.#idleTimer === undefined && this.#live > this.#min) this.#adjust()
  }

  get #min(): number {
    return this.#settings.min ?? this.#max
  }

  get #busySlots(): number {
    return this.#all.values().reduce((sum, { load }) => sum + Math.min(load, this.#settings.concurrency), 0)
  }

  /**
   * An idle worker exits before its replacement starts, which may need its memory. A partly busy one is replaced at once,
   * or one long task would block its other slots.
   */
  #recycleIfSpent(worker: Worker): void {
    if (worker.tasksLeft > 0 || worker.state !== 'ready' || worker.isDraining) return
    if (worker.load === 0) return worker.retire()
    if (worker.load >= this.#settings.concurrency || this.#overlapping.size >= this.#max) return
    this.#overlapping.add(worker)
    this.#retire(worker)
    this.#onChange()
  }

  #onEnded(host: PoolHost, worker: Worker): void {
    this.#all.delete(worker)
    this.cutOff ??= worker.cutOff
    if (this.#overlapping.delete(worker)) for (const other of this.ready) this.#recycleIfSpent(other)
    if (host.workers.delete(worker)) this.#onChange()
  }

  #reconcile(): void {
    if (this.#scope.cancelled) return
    const hosts = this.#hosts.all
    const cores = hosts.reduce((sum, { weight }) => sum + weight, 0)
    this.#max = this.#settings.max ?? Math.min(MAX_POOL_SIZE, Math.max(1, cores, this.#settings.min ?? 0))
    this.#live = hosts.reduce((sum, { workers }) => sum + workers.size, 0)
    const needed = Math.ceil(this.#demand.unfinished / this.#settings.concurrency)
    const wanted = Math.max(this.#min, Math.min(this.#max, needed))
    this.#retireIdle(wanted)
    let host: PoolHost | undefined
    // When the wait is over, only the starts in progress can still save the waiting tasks.
    while (!this.#hasWaited) {
      host = this.#hosts.emptiest()
      if (host === undefined || this.#live >= wanted) break
      this.#start(host)
    }
    if (host !== undefined && !hosts.some(({ isStarting }) => isStarting)) {
      const donor = this.#hosts.donorFor(host)
      if (donor !== undefined) this.#start(host, donor)
    }
    this.#checkAvailability(wanted)
  }

  /** @param donor the hosting root that gives up a worker once this one is ready */
  #start(host: PoolHost, donor?: PoolHost): void {
    const worker = new Worker(this.#runtime, this.#settings, this.#scope, host.id, {
      onReady: () => {
        host.failures = 0
        host.reported = undefined
        this.#bootError = undefined
        this.#stopWaiting()
        const [spare] = [...(donor?.workers ?? [])].sort((a, b) => a.load - b.load)
        if (spare !== undefined) this.#retire(spare)
        this.#onChange()
      },
      onHealthy: () => {
        host.crashes = 0
      },
      // A new grant may apply to the other workers too. Those that still refuse will say so.
      onGained: (functionId) => this.#all.forEach(({ functions }) => functions?.add(functionId)),
      onBootFailed: (error) => {
        if (this.#opening === undefined || host.id !== undefined) this.#reportFailedStart(host, error)
        else this.#reportAtOpening = () => this.#reportFailedStart(host, error)
        this.#bootError = error
        host.workers.delete(worker)
        host.onBootFailed()
        this.#onChange()
      },
      onLost: (death) => this.#onLost(host, worker, death),
      onDrained: (why, isHostLeaving) => {
        this.#scope.run(() => this.#log.info(`pool '${this.#settings.name}': replacing a worker: ${why}`))
        host.workers.delete(worker)
        // The registry may still list the hosting root, which would refuse the next worker.
        if (isHostLeaving) host.onBootFailed()
        this.#onChange()
      },
    })
    host.workers.add(worker)
    this.#live++
    this.#all.add(worker)
    void worker.ended.then(() => this.#onEnded(host, worker))
  }

  /** Retries fail in the same way, so each reason is logged once. */
  #reportFailedStart(host: PoolHost, error: unknown): void {
    const why = describeError(error)
    // Peer ids, process ids and times differ between tries.
    const reason = why.replaceAll(/\(\w{8}\)|\d+/g, '')
    if (reason === host.reported) return
    host.reported = reason
    const root = host.id === undefined ? undefined : this.#runtime.discovery.state.registry.get(host.id)
    const where = root === undefined ? '' : ` on ${showActor({ name: root.name, id: root.peerId })}`
    this.#warn(`a worker failed to start${where}: ${why}`)
  }

  #onLost(host: PoolHost, worker: Worker, death: ActorDied): void {
    this.replaced++
    this.#scope.run(() => this.#warn(`replacing a worker: ${death.message}`))
    // Without a pause, a worker that dies at once would restart in a tight loop, and fail one task after another.
    if (now() - worker.readySince >= POOL_BACKOFF_MAX_MS) host.crashes = 0
    const hasCrashed = !worker.hasWorked && !worker.wasKilled
    const wasListed = host.workers.delete(worker)
    if (wasListed && hasCrashed) host.onCrash(worker, this.ready.length === 0)
    // The whole machine may be gone, and a retried task must not use up its attempts there.
    if (host.id !== undefined) for (const other of host.workers) void this.#verify(other)
    this.#onChange()
  }

  async #verify(worker: Worker): Promise<void> {
    if (worker.state !== 'ready' || worker.isSuspect) return
    worker.isSuspect = true
    if (!(await worker.answers())) worker.lose(new ActorDied(worker.portal, 'it does not answer', { lost: true }))
    worker.isSuspect = false
    this.#demand.wake()
  }

  #retire(worker: Worker): void {
    for (const { workers } of this.#hosts.all) if (workers.delete(worker)) this.#live--
    worker.retire()
  }

  #retireIdle(wanted: number): void {
    stopTimer(this.#idleTimer)
    this.#idleTimer = undefined
    const idle = this.ready.filter(({ load }) => load === 0).sort((a, b) => a.idleSince - b.idleSince)
    for (const worker of idle) {
      if (this.#live <= this.#min || this.#min === this.#max) return
      const leftMs = worker.idleSince + this.#settings.idleMs - now()
      if (leftMs > 0) {
        this.#idleTimer = startTimer(leftMs, this.#adjust)
        return
      }
      if (this.#live > wanted) this.#retire(worker)
    }
  }

  /** Finishes the opening, or fails what waits for a pool without workers. */
  #checkAvailability(wanted: number): void {
    const { on, waitMs, maxTasks } = this.#settings
    const isStarting = this.#hosts.all.some((host) => host.isStarting || host.isAsked)
    if (wanted === 0 || this.ready.length > 0) {
      this.#stopWaiting()
      if (isStarting) return
      this.#reportAtOpening?.()
      this.#reportAtOpening = undefined
      this.#opening?.resolve()
      this.#opening = undefined
      return
    }
    if (this.#opening === undefined && this.#demand.unfinished === 0) return this.#stopWaiting()
    if (this.#hosts.all.some((host) => host.isRecovering || host.isRecycling)) return this.#stopWaiting()
    // Once the pool is open, a hosting root may be rebooting, so a failed start there is not final. Nor is one with
    // `maxTasks`, where the pool itself has stopped a healthy worker.
    const isFailureFinal = this.#opening !== undefined || (on === undefined && maxTasks === Infinity)
    const hasFailed = this.#bootError !== undefined && isFailureFinal
    if ((hasFailed || this.#hasWaited) && !isStarting) return this.#giveUp()
    if (this.#waitTimer !== undefined) return
    if (this.#hosts.all.length === 0) this.#warn(`waiting up to ${waitMs} ms, because ${this.#whyNoWorker()}`)
    this.#waitTimer = startTimer(waitMs, () => {
      this.#hasWaited = true
      this.#adjust()
    })
  }

  #giveUp(): void {
    const cause = this.#bootError
    const message = `pool '${this.#settings.name}' has no worker: ${this.#whyNoWorker()}`
    const error = new GreenroomError('NO_WORKER', message, cause === undefined ? {} : { cause })
    this.#stopWaiting()
    this.#opening?.reject(cause ?? error)
    this.#demand.failQueued(error)
  }

  #stopWaiting(): void {
    stopTimer(this.#waitTimer)
    this.#waitTimer = undefined
    this.#hasWaited = false
  }

  #whyNoWorker(): string {
    if (this.#hosts.all.length === 0) return noHost(this.#runtime.discovery, this.#settings.on!)
    return this.#bootError === undefined ? 'its workers end right after their start' : describeError(this.#bootError)
  }

  #warn(message: string): void {
    this.#log.warn(`pool '${this.#settings.name}': ${message}`)
  }
}
