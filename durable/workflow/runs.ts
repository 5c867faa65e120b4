// A replica's part in running workflows. Only an actor that serves one loads this.
import { GreenroomError } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../patterns/service/balancer.ts'
import type { Member } from '../../patterns/service/member.ts'
import type { ChangeNotices } from '../feed/change-notices.ts'
import type { Watches } from '../feed/watches.ts'
import type { FieldUpkeep } from '../fields/upkeep.ts'
import { ENTITY_QUEUE } from '../kind/builtins.ts'
import { type Kind, kinds } from '../kind/kind.ts'
import type { Refusal, Reply } from '../kind/protocol.ts'
import { isQueueKey } from '../kind/run-names.ts'
import type { RunStatus } from '../kind/run-state.ts'
import { isOnTrial } from '../kind/trial-variable.ts'
import type { Liveness } from '../routing/liveness.ts'
import { receiveLocally } from '../routing/outbox.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { isSameReplica, ownReplicaId, type ReplicaId } from '../routing/replica-id.ts'
import { pathOf, splitPath } from '../store/format.ts'
import type { StoreSchema } from '../store/migrations.ts'
import { RetryLog, storeTask } from '../store/retry-log.ts'
import type { StoreClock } from '../store/store-clock.ts'
import type { Store, StoreWrite } from '../store/store.ts'
import type { Owners } from '../timers/owners.ts'
import type { Work } from '../timers/work.ts'
import type { Call } from '../transaction/call.ts'
import type { Calls } from '../transaction/calls.ts'
import type { Transaction } from '../transaction/transaction.ts'
import { abortStepsWhenCutOff } from './driver/cut-off.ts'
import { Drivers } from './driver/drivers.ts'
import { Follower } from './driver/follower.ts'
import { applyMessage, type Message } from './functions.ts'
import type { Inbox } from './inbox/inbox.ts'
import { onceHost } from './once/once-host.ts'
import { whyNoTraces } from './format/call-site.ts'
import type { LoadTimer } from './format/journal.ts'
import { decodeRun, LocalCalls, refOf, type RunRef } from './format/local-calls.ts'
import type { Assignment } from './format/operation-types.ts'
import { readQueueNews } from './queue/hints.ts'
import { Queue } from './queue/queue.ts'
import type { Worker } from './queue/worker.ts'
import { RunFinder } from './format/run-finder.ts'
import { RunStats } from './run-stats.ts'
import { driverOf, isDrivenBy, isRun, type Run, slotOf } from './format/run.ts'
import { Sweeper } from './driver/sweeper.ts'
import type { RunHost } from './row/workflow-row.ts'

/** How often a replica reads the pauses, in case it has missed a hint. @limit Internal */
const QUEUE_POLL_MS = 2_000

export interface RunsOptions {
  readonly runtime: ActorRuntime
  readonly directory: ReplicaDirectory
  readonly store: Store
  readonly schema: StoreSchema | undefined
  readonly calls: Calls
  readonly liveness: Liveness
  readonly owners: Owners
  readonly watches: Watches
  readonly notices: ChangeNotices
  /** By workflow. */
  readonly upkeeps: ReadonlyMap<string, FieldUpkeep>
  readonly clock: StoreClock
}

export class Runs implements RunHost {
  readonly calls: LocalCalls
  readonly finder: RunFinder
  readonly drivers: Drivers
  readonly stats: RunStats
  readonly loadTimer: LoadTimer
  /** Set if the check of the open runs at this replica's start was incomplete. */
  trialWarning: string | undefined
  readonly #options: RunsOptions
  readonly #log: RetryLog
  readonly #sweeper: Sweeper
  /** By workflow. */
  readonly #queues = new Map<string, Queue>()
  /** Set in PostgreSQL, where applications' transactions can make requests to runs. */
  #inbox: Inbox | undefined

  /** @throws GreenroomError `NO_STACK_TRACES` */
  constructor(options: RunsOptions) {
    const problem = whyNoTraces()
    if (problem !== undefined) throw new GreenroomError('NO_STACK_TRACES', problem)
    const { runtime, store, upkeeps, owners, liveness, clock } = options
    const { heartbeat } = liveness
    const isOwn = (ref: RunRef): boolean => this.#isOwn(ref)
    const workerOf = (kind: Kind): Worker => this.queueOf(kind).worker
    this.#options = options
    this.#log = new RetryLog(runtime.scope)
    this.calls = new LocalCalls(runtime.scope, options.calls, store, clock)
    this.loadTimer = this.calls.loadTimer
    this.finder = new RunFinder(store, upkeeps, (row) => options.calls.prefetch(row))
    this.drivers = new Drivers({
      runtime,
      calls: this.calls,
      replica: () => this.replica,
      now: () => clock.now(),
      isOwn,
      heartbeat,
      workerOf,
    })
    this.stats = new RunStats(
      this.finder,
      this.drivers,
      (ref) => owners.isOwn(ref),
      (kind) => this.queueOf(kind),
    )
    const { calls, finder, drivers } = this
    const workflows = [...upkeeps.keys()]
    this.#sweeper = new Sweeper({ runtime, liveness, owners, host: this, calls, finder, drivers, workflows })
    for (const workflow of workflows) {
      const replicas = options.directory.replicasOf(workflow)
      this.#queues.set(workflow, new Queue({ runtime, workflow, replicas, store, calls, finder, heartbeat, drivers }))
    }
  }

  get replica(): ReplicaId {
    return ownReplicaId(this.#options.runtime)
  }

  get hasRequests(): RunHost['hasRequests'] {
    return this.#inbox?.hasRequests
  }

  /** Reads the pauses. In a release that starts on trial, it checks that the open runs fit. @throws GreenroomError `RUNS_DO_NOT_FIT` */
  async open(): Promise<void> {
    const { runtime, store, schema } = this.#options
    onceHost.set(runtime, { store, schema, calls: this.calls })
    // If this read fails, runs are queued until a poll has read the pauses.
    await Promise.allSettled(this.#queues.values().map(async ({ pauses }) => await pauses.read()))
    if (isOnTrial()) {
      const { checkOpenRuns } = await import('./check/trial.ts')
      this.trialWarning = await checkOpenRuns(this)
    }
    await this.#openInbox()
  }

  /** Runs until the actor is cancelled. */
  start(): void {
    const { runtime, directory, liveness, upkeeps } = this.#options
    const workflows = [...upkeeps.keys()]
    receiveLocally(runtime, ENTITY_QUEUE, (peer, news) => this.takeHints(peer, news))
    storeTask(runtime.scope, 'polling the queues', QUEUE_POLL_MS, () => this.#pollQueues()).wake()
    this.#sweeper.start()
    abortStepsWhenCutOff({ runtime, directory, liveness, drivers: this.drivers, workflows })
    this.#inbox?.start(workflows)
  }

  async untilIdle(): Promise<void> {
    await this.drivers.untilIdle()
  }

  warnings(): string[] {
    return this.#inbox?.warnings() ?? []
  }

  /** Applies the requests that applications' transactions have made to a run. Returns no promise if there can be none. */
  catchUp(kind: Kind, key: unknown): Promise<Refusal | undefined> | undefined {
    return kind.workflow && this.#inbox?.catchUp(pathOf(kind.name, key))
  }

  /** Like {@link catchUp}, for the requests that are older than a send. @throws StoreFailed */
  catchUpBefore(work: Work): Promise<void> | undefined {
    return this.#inbox?.catchUpBefore(work)
  }

  /** Tells the dispatcher, which keeps a caller's starts in order, not to wait for a start that has queued nothing. */
  skipStart({ kind, startOrder }: Call): void {
    if (startOrder !== undefined) this.queueOf(kind).report(['passed', startOrder])
  }

  /** Handles a message within the transaction of its row. */
  apply(kind: Kind, self: Transaction, message: Message): unknown {
    return applyMessage(kind, this, self, message)
  }

  /** Starts or informs the driver of a row that this replica has changed. Returns the status, if the row is a run. */
  onCommit({ path, state }: StoreWrite, sentAt: number, decoded: unknown): RunStatus | undefined {
    const ref = this.#refOf(path)
    if (ref === undefined) return undefined
    const run = isRun(decoded) ? decoded : decodeRun(state)
    this.queueOf(ref.kind).worker.onCommit(path, slotOf(run) === undefined && isDrivenBy(run, this.replica))
    this.drivers.onCommit(ref, run, sentAt)
    const driver = driverOf(run)
    if (driver !== undefined && driver.peerId !== this.#options.runtime.self.id)
      this.#options.notices.tellReplica(path, driver.peerId)
    return run.status
  }

  /** Reacts to a write that the store has refused, or may have applied without an answer. */
  onRefusal({ path, base }: StoreWrite, { code }: Refusal): void {
    const ref = this.#refOf(path)
    if (ref === undefined) return
    const queue = this.queueOf(ref.kind)
    queue.worker.forgetIfInactive(path)
    if (code !== 'STALE') queue.resyncSoon()
    else if (base !== 0 && !this.isActive(path))
      this.#askDriverToYield(ref).catch((error: unknown) => this.#log.report('reading a run', error))
  }

  /** Reacts to the notice that a row was changed elsewhere. */
  onChange(path: string): void {
    const ref = this.#refOf(path)
    // A poll or the run's timer makes up for a failure.
    if (ref !== undefined) this.drivers.refresh(ref).catch((error: unknown) => this.#log.report('reading a run', error))
  }

  /** Serves `$follow`. */
  follow(ref: RunRef, user: string | undefined, isForwarded: boolean): AsyncGenerator<Reply, void> {
    const { runtime, watches } = this.#options
    return new Follower({ runtime, watches, drivers: this.drivers, ref, user, isForwarded }).follow()
  }

  chooseDriver(kind: Kind, key: string, run: Run, prefersOwner: boolean): ReplicaId | undefined {
    const { misfits } = run
    const { scope, drain } = this.#options.runtime
    const own = this.replica
    const fits = (replica: ReplicaId): boolean => !misfits.some((misfit) => isSameReplica(misfit, replica))
    const isAble = !scope.cancelled && !drain.hasBegun && fits(own)
    if (isAble && !prefersOwner) return own
    const able = this.#candidates(kind).filter(({ record }) => fits(record) && (isAble || record.peerId !== own.peerId))
    const chosen = choose(able, key)?.record
    // A silent replica may have code that fits the run. The sweeper must notice its return, even after a short silence.
    if (chosen === undefined && misfits.length > 0) this.#sweeper.followReplicas(kind.name)
    return chosen === undefined ? (isAble ? own : undefined) : { peerId: chosen.peerId, inc: chosen.inc }
  }

  silenceOf(kind: Kind, replica: ReplicaId): number {
    return isSameReplica(replica, this.replica) ? 0 : this.#options.liveness.silenceOf(kind.name, replica)
  }

  takeOverIfLost(kind: Kind, key: string, assignment: Assignment): void {
    // The run's timer makes up for a failure.
    this.#sweeper
      .takeOverIfLost(refOf(kind, key), assignment)
      .catch((error: unknown) => this.#log.report('taking over a run', error))
  }

  isActive(path: string): boolean {
    return this.drivers.isActive(path)
  }

  queueOf({ name }: Kind): Queue {
    return this.#queues.get(name)!
  }

  /** Serves `entityQueue`. @throws StoreFailed, InvalidArgument */
  async takeHints(peer: string, sent: unknown): Promise<void> {
    const news = readQueueNews(sent)
    await this.#queues.get(news.workflow)?.receive(peer, news)
  }

  async #openInbox(): Promise<void> {
    const { runtime, store, schema, calls, clock, owners } = this.#options
    const stored = await schema?.inbox?.(store.id)
    if (stored === undefined) return
    const { Inbox } = await import('./inbox/inbox.ts')
    this.#inbox = new Inbox({ scope: runtime.scope, stored, calls, clock, host: this, owners })
  }

  /**
   * Asks a driver at another replica to pause between its commits. A run with a slot does not move to its key's
   * replica, so a cancel here could conflict with each of its steps.
   */
  async #askDriverToYield({ kind, key, path }: RunRef): Promise<void> {
    const run = await this.calls.load(path)
    const driver = driverOf(run)
    if (driver !== undefined && slotOf(run) !== undefined) this.queueOf(kind).askToYield(key, driver.peerId)
  }

  /** The reads of all workflows share one request. */
  async #pollQueues(): Promise<number> {
    const stamp = await this.#options.store.changeStamp?.()
    await Promise.all(this.#queues.values().map(async (queue) => await queue.poll(stamp)))
    return QUEUE_POLL_MS
  }

  #isOwn({ kind, key }: RunRef): boolean {
    const owner = choose(this.#candidates(kind), key)
    if (owner === undefined || owner.record.peerId === this.#options.runtime.self.id)
      return !this.#options.runtime.drain.hasBegun
    this.#options.directory.replicasOf(kind.name).probe(owner)
    return false
  }

  #candidates(kind: Kind): readonly Member[] {
    return this.#options.directory.replicasOf(kind.name).candidates('')
  }

  #refOf(path: string): RunRef | undefined {
    const { kind, key } = splitPath(path)
    return this.#options.upkeeps.has(kind) && !isQueueKey(key) ? { kind: kinds.get(kind)!, key, path } : undefined
  }
}
