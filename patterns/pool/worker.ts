import { areaLog } from '../../node/actor/log.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { ActorDied, type ActorRef, BootFailed, Cancelled, describeError } from '../../node/errors/errors.ts'
import { CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { now } from '../../node/scopes/clock.ts'
import { markAsPool, type Nursery, openNursery } from '../../nursery/nursery.ts'
import type { ActorProcess } from '../../nursery/process/actor-process.ts'
import { asOrderly } from '../../nursery/process/orderly-end.ts'
import { JournalReader } from './batch-journal.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { registerCaller } from '../../nursery/runtime/drain.ts'
import type { DrainParticipant } from '../../nursery/runtime/drain-participant.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { AWAIT_LEFT_CALLS, OPEN_JOURNAL, RECALL_TASKS } from './builtins.ts'
import { MAX_AHEAD_CONCURRENCY, Pipeline } from './pipeline.ts'
import type { PoolSettings } from './pool-settings.ts'

/** Callbacks to a worker's owner. After `onBootFailed`, `onLost` or `onDrained` there are no more. */
export interface WorkerEvents {
  onReady(): void
  /** It has finished its first task. */
  onHealthy(): void
  /** It has run a function that it was thought to lack. */
  onGained(functionId: string): void
  onBootFailed(error: unknown): void
  onLost(death: ActorDied): void
  /** It was drained, or its hosting root has left. */
  onDrained(why: string, isHostLeaving: boolean): void
}

/** One worker actor. It has a nursery of its own, so that its death cancels nothing else. */
export class Worker {
  /** Cancelled when the actor is to stop. */
  readonly scope: CancelScope
  /** Resolves when the actor has exited and its calls have ended. Never rejects. */
  readonly ended: Promise<void>
  /** A `retiring` worker finishes its calls and then stops. */
  state: 'starting' | 'ready' | 'retiring' | 'stopped' = 'starting'
  /** A suspect worker gets no tasks until it has proved that it is alive. */
  isSuspect = false
  /** A draining worker gets no more tasks. It is replaced when it has exited. */
  isDraining = false
  /** Calls in flight. */
  load = 0
  /** How many more tasks `maxTasks` lets it take. At 0, the worker is *spent*. */
  tasksLeft: number
  wasUsed = false
  /** Whether it has finished a task, with a result or an error. */
  hasWorked = false
  /** Whether its pool killed it, for a task that ignored its cancel. */
  wasKilled = false
  /** The error of its nursery, if its clean-up was cut off. */
  cutOff: unknown
  readySince = 0
  idleSince = 0
  /** The ids of the functions that it serves to this actor. Unknown while it starts. */
  functions: Set<string> | undefined
  /** Set if the worker takes batches. */
  journal: JournalReader | undefined
  /** Set if tasks can be sent ahead to the worker. */
  pipeline: Pipeline | undefined
  readonly #runtime: ActorRuntime
  readonly #settings: PoolSettings
  readonly #events: WorkerEvents
  readonly #callsEnded = Promise.withResolvers<void>()
  #portal: Portal | undefined
  #process: ActorProcess | undefined

  /** @param hostId the hosting root to start on, or `undefined` for a child of this actor */
  constructor(
    runtime: ActorRuntime,
    settings: PoolSettings,
    parent: CancelScope,
    hostId: string | undefined,
    events: WorkerEvents,
  ) {
    this.#runtime = runtime
    this.#settings = settings
    this.#events = events
    this.tasksLeft = settings.maxTasks
    this.scope = new CancelScope(parent)
    this.scope.onCancel(() => {
      this.state = 'stopped'
      if (this.load === 0) this.#callsEnded.resolve()
    })
    this.ended = this.scope.run(async () => await this.#run(hostId))
  }

  /** Available once the worker is ready. */
  get portal(): Portal {
    return this.#portal!
  }

  get host(): ActorRef | undefined {
    return this.#process?.host
  }

  beginCall(tasks: number): void {
    this.tasksLeft -= tasks
    this.load++
    this.wasUsed = true
  }

  endCall(unstartedTasks: number): void {
    this.tasksLeft += unstartedTasks
    this.load--
    if (this.load > 0) return
    this.idleSince = now()
    if (this.state === 'retiring') this.retire()
    else if (this.state === 'stopped') this.#callsEnded.resolve()
  }

  /** Called when a function has returned or thrown here. */
  onServed(functionId: string): void {
    if (!this.functions!.has(functionId)) this.#events.onGained(functionId)
    if (this.hasWorked || this.state === 'stopped') return
    this.hasWorked = true
    this.#events.onHealthy()
  }

  retire(): void {
    if (this.state === 'stopped') return
    this.state = 'retiring'
    if (this.load === 0) void this.#stop()
  }

  /** Stops using a worker that has ended or cannot be reached. */
  lose(death: ActorDied): void {
    if (this.state === 'stopped') return
    const wasStarting = this.state === 'starting'
    const planned = this.#process?.planned
    this.scope.cancel(`its pool replaces it (${planned ?? death.message})`)
    if (planned !== undefined) this.#events.onDrained(planned, death.lost)
    else if (wasStarting)
      this.#events.onBootFailed(new BootFailed(this.#settings.name, death.message, { cause: death }))
    else this.#events.onLost(death)
  }

  cancel(reason: Cancelled): void {
    void this.#process?.end(reason, this.#settings.graceMs)
  }

  kill(why: string): void {
    if (this.state === 'stopped') return
    this.wasKilled = true
    void this.#process!.destroy('its pool', why)
    this.lose(new ActorDied(this.portal, `it was killed by its pool: ${why}`))
  }

  /** Whether the actor still serves calls. */
  async answers(): Promise<boolean> {
    try {
      await untilCancelled(
        this.scope,
        this.scope.run(async () => await this.portal.ping()),
      )
      return true
    } catch {
      return false
    }
  }

  async #stop(): Promise<void> {
    const { maxTasks, graceMs } = this.#settings
    if (this.wasUsed && maxTasks < Infinity) await waitAtMost(graceMs, this.#awaitLeftCalls())
    this.scope.cancel(asOrderly(new Cancelled(this.#runtime.actor.name, 'its pool no longer needs it')))
  }

  /** It fails only if the worker has died, which is reported elsewhere. */
  async #awaitLeftCalls(): Promise<void> {
    await this.scope.run(() => ask(this.portal, AWAIT_LEFT_CALLS)).catch(() => {})
  }

  /** A task that is sent just as the actor stops could not be told from one that has run, so its drain waits for this. */
  async #onDraining(peer: string): Promise<void> {
    // In this actor's own drain, its last calls may still need the pool.
    if (peer !== this.#portal?.id || this.#runtime.drain.hasBegun) return
    this.isDraining = true
    await pollUntil(() => this.load === 0)
  }

  async #run(hostId: string | undefined): Promise<void> {
    const participant: DrainParticipant = { onPeerDraining: (peer) => this.#onDraining(peer) }
    this.#runtime.drain.participants.add(participant)
    try {
      await openNursery(async (nursery) => await this.#start(nursery, hostId))
    } catch (error) {
      if (this.#process?.cutOff !== undefined) this.cutOff = error
      if (this.state === 'starting') {
        this.scope.cancel('it did not start')
        this.#events.onBootFailed(error)
      }
    }
    await this.#callsEnded.promise
    this.#runtime.drain.participants.delete(participant)
    this.journal?.close()
    this.scope.close()
  }

  async #start(nursery: Nursery, hostId: string | undefined): Promise<void> {
    const { name, actor, concurrency, maxTasks } = this.#settings
    markAsPool(nursery, name)
    const portal = await nursery.startActor(name, hostId === undefined ? actor : { ...actor, on: { id: hostId } })
    const process = this.#runtime.children.find(portal.id)
    if (process === undefined) throw new BootFailed(name, 'it ended right after its start')
    this.#portal = portal
    this.#process = process
    void process.crashed.then((death) => this.lose(death))
    void process.exited.then(({ death }) => this.lose(death ?? new ActorDied(portal, 'it was cancelled')))
    // This also connects, so that no task's timeout includes the handshake.
    const [isRegistered, functions] = await Promise.all([
      registerCaller(portal),
      portal.describe(),
      maxTasks < Infinity && this.#awaitLeftCalls(),
    ])
    if (!isRegistered && !this.#runtime.drain.hasBegun) this.isDraining = true
    this.functions = new Set(functions.map(({ id }) => id))
    if (hostId !== undefined && concurrency <= MAX_AHEAD_CONCURRENCY)
      this.pipeline = new Pipeline(concurrency, () => this.#recallTasks())
    if (hostId === undefined && concurrency === 1 && this.#runtime.options.sharesProcess !== true)
      await this.#openJournal()
    if (this.state !== 'starting') return
    this.state = 'ready'
    this.readySince = now()
    this.idleSince = this.readySince
    this.#events.onReady()
  }

  #recallTasks(): void {
    // If a recall fails, so do the calls of its tasks.
    this.scope.run(() => ask(this.portal, RECALL_TASKS)).catch(() => {})
  }

  async #openJournal(): Promise<void> {
    try {
      this.journal = await JournalReader.create(async (path) => await ask(this.portal, OPEN_JOURNAL, path))
    } catch (error) {
      areaLog('nursery').debug(`a worker of ${this.#settings.name} takes no batches: ${describeError(error)}`)
    }
  }
}
