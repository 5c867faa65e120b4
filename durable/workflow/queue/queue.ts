// One workflow's queue at one replica. Every replica is a worker, which runs jobs. One replica is also the dispatcher, which
// grants slots. A slot is a run's permission to be `running`. This class routes hints between the workers and the
// dispatcher, and starts and stops this replica's dispatcher. A job is a run that goes through the queue. Its tenant is
// the result of `limits.by`. hints.ts explains hints, and rates.ts tokens. A job gets its slot like this:
//
// 1. `RunRow.enqueue` commits the run as `queued`, with a new request id. `report` sends the hint `queued`.
// 2. At the dispatcher's replica, `StartSorter` restores the caller's order, and `Backlog` queues the request by tenant.
// 3. In the tenant's turn, `Dispatcher` checks the limits and chooses a worker.
// 4. When `PendingGrants` has stored the grant, the worker gets the hint `take`.
// 5. `Worker.take` commits `$take` (row/slots.ts), which makes the run `running` and starts its driver. It reports `begun`
//    then, or when a step begins if the slot has a token.
// 6. After the commit in which the run ends or begins to wait, the worker reports `free`.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { jitter } from '../../../node/async/backoff.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { Member } from '../../../patterns/service/member.ts'
import { kinds } from '../../kind/kind.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import { unpackOrder } from '../../kind/start-order.ts'
import type { Heartbeat } from '../../routing/heartbeat.ts'
import type { KindReplicas } from '../../routing/kind-replicas.ts'
import { pathOf } from '../../store/format.ts'
import { RetryLog, storeTask } from '../../store/retry-log.ts'
import { type QueueState, WINDOW_KEY } from '../format/queue-state.ts'
import type { SlotRequest } from '../format/slot-request.ts'
import { Dispatcher } from './dispatcher.ts'
import type { QueueNews, Report, Take } from './hints.ts'
import { hasTenantRows } from './migrate-tenants.ts'
import { Pauses } from './pauses.ts'
import type { QueueContext } from './queue-context.ts'
import { QueuePeers } from './queue-peers.ts'
import { StartSorter, timesOf } from './start-sorter.ts'
import { Worker } from './worker.ts'

/** How often a queue is compared with the store, although no hint is known to be lost. @limit Internal */
const QUEUE_AUDIT_MS = 30_000
/** The delay of a `missed` hint. It bounds the dispatcher's reads while hints keep getting lost. */
const REPORT_LOSS_MS = 250
/** A resync is repeated after at least this long, because a commit that seemed to fail may still reach the store. */
const LATE_COMMIT_MS = 1_000
/** A deposed dispatcher that is still elected has a rival: a replica that shares its store and cannot see it. It waits about this long. */
const DISPUTE_MS = 1_000
/** It then leaves the queue to that rival, until the rival has not scanned for this long. @limit Internal */
const RIVAL_SILENCE_MS = 2_000

export interface QueueOptions extends Pick<QueueContext, 'store' | 'calls' | 'finder'> {
  readonly runtime: ActorRuntime
  readonly workflow: string
  readonly replicas: KindReplicas
  readonly heartbeat: Heartbeat
  readonly drivers: { isActive(path: string): boolean; delayCommits(path: string): void }
}

export class Queue {
  readonly worker: Worker
  readonly pauses: Pauses
  readonly #peers: QueuePeers
  readonly #options: QueueOptions
  readonly #context: QueueContext
  readonly #log: RetryLog
  readonly #sorter: StartSorter
  readonly #takeovers: BackgroundTask
  readonly #lossReports: BackgroundTask
  /** The capacity that each other replica has last announced. */
  readonly #capacities = new WeakMap<Member, number>()
  #elected: Member | undefined
  /** Set while this replica is the dispatcher, once the queue has been used. */
  #dispatcher: Dispatcher | undefined
  /** Set if this replica has been deposed since its election. `scan` is the rival's last that it has seen. */
  #rival: { scan?: string | undefined } | undefined
  #hasLoss = false
  #polledStamp: string | undefined
  #hasUnauditedChange = false
  /** These three times are by `performance.now()`. */
  #resyncAgainAt = Infinity
  #nextTakeoverAt = 0
  #auditedAt = performance.now()

  constructor(options: QueueOptions) {
    const { runtime, workflow, replicas, store, calls, finder, drivers } = options
    const { scope } = runtime
    const capacity = (): number => this.worker.announceCapacity()
    this.#options = options
    this.#log = new RetryLog(scope)
    this.#peers = new QueuePeers({ runtime, workflow, replicas, capacity, onLoss: () => this.resyncSoon() })
    this.#context = { scope, kind: () => kinds.get(workflow)!, store, calls, finder, peers: this.#peers }
    this.pauses = new Pauses(this.#context, () => this.#dispatcher?.wakeAllTenants())
    this.worker = new Worker(this.#context, {
      isStopping: () => this.#isStopping,
      isPaused: (tenant) => this.pauses.has(tenant),
      isActive: (path) => drivers.isActive(path),
      report: (report, mayWait) => this.report(report, mayWait),
    })
    this.#sorter = new StartSorter(this.#context, (request) => this.#enqueue(request))
    this.#takeovers = storeTask(scope, 'taking over a queue', ENTITY_POLL_MS, () => this.#takeOverIfUsed())
    this.#lossReports = storeTask(scope, 'reporting lost hints', ENTITY_POLL_MS, async () => this.#reportLoss())
    runtime.atEnd(async () => this.#stopDispatcher())
  }

  /** Whether this replica should be the dispatcher. It takes over only once the queue is used. */
  get isElected(): boolean {
    return this.#peers.isSelf(this.#peers.elected)
  }

  /** Whether this replica is the dispatcher, and has lately seen a queued run. */
  get hasTenants(): boolean {
    return this.#dispatcher?.hasTenants === true
  }

  /**
   * Sends a hint to the dispatcher. If no replica is elected, the hint is dropped, because a takeover reads the store.
   *
   * @param mayWait if set, a hint for another replica leaves only together with a later hint
   */
  report(report: Report, mayWait = false): void {
    const elected = this.#refreshElection()
    // The run is likely to get its slot here, and its first step needs a heartbeat.
    if (report[0] === 'queued') this.#options.heartbeat.start()
    if (this.#peers.isSelf(elected)) this.#apply(report)
    else if (elected !== undefined) this.#peers.tell(elected, report, mayWait)
  }

  /** Has the dispatcher compare its queue with the store soon. */
  resyncSoon(): void {
    if (!this.#hasLoss) this.#lossReports.runAfter(REPORT_LOSS_MS)
    this.#hasLoss = true
  }

  /** Handles another replica's hints. @throws StoreFailed */
  async receive(peer: string, { room, hints }: QueueNews): Promise<void> {
    const { runtime, workflow, drivers } = this.#options
    const sender = this.#peers.all.find(({ record }) => record.peerId === peer)
    const isReplica = runtime.discovery.state.registry.get(peer)?.modules.includes(workflow) === true
    const isElected = this.#peers.isSelf(this.#refreshElection())
    if (sender !== undefined) this.#capacities.set(sender, room)
    for (const hint of hints) {
      if (hint[0] === 'pauses') await this.pauses.read()
      // The sender's record may not have arrived yet.
      else if (!isReplica) this.resyncSoon()
      else if (hint[0] === 'take') this.#take(hint)
      else if (hint[0] === 'yield') drivers.delayCommits(pathOf(workflow, hint[1]))
      else if (isElected) this.#apply(hint)
      else this.resyncSoon()
    }
  }

  /** Asks a run's driver to leave a gap between its commits. */
  askToYield(key: string, peerId: string): void {
    const driver = this.#peers.workers.find(({ record }) => record.peerId === peerId)
    if (driver !== undefined && !this.#peers.isSelf(driver)) this.#peers.tell(driver, ['yield', key])
  }

  /** Reads the pauses if the store's change stamp has moved, and does any resync or audit that is due. @throws StoreFailed */
  async poll(stamp: string | undefined): Promise<void> {
    this.#refreshElection()
    this.worker.prune()
    if (stamp === undefined || stamp !== this.#polledStamp) {
      await this.pauses.read()
      this.#polledStamp = stamp
      this.#hasUnauditedChange = true
    }
    if (performance.now() > this.#resyncAgainAt) this.#resync(Infinity)
    if (this.#isAuditDue()) await this.audit()
  }

  /** Looks for queued runs and ended slots that no hint has reported. @throws StoreFailed */
  async audit(): Promise<void> {
    this.#auditedAt = performance.now()
    this.#takeovers.wake()
    await this.#dispatcher?.audit()
    this.#hasUnauditedChange = false
  }

  #isAuditDue(): boolean {
    if (!this.#hasUnauditedChange && !this.hasTenants) return false
    // If the store cannot query by fields, each audit lists all runs.
    if (this.#dispatcher === undefined && !this.#context.finder.canFind) return false
    return performance.now() - this.#auditedAt >= QUEUE_AUDIT_MS
  }

  get #isStopping(): boolean {
    const { drain, scope } = this.#options.runtime
    return drain.hasBegun || scope.cancelled
  }

  /** Returns the elected replica. Stops this replica's dispatcher if another replica is elected, or the code has changed. */
  #refreshElection(): Member | undefined {
    const { elected } = this.#peers
    const hasNewCode = this.#dispatcher !== undefined && this.#dispatcher.kind !== this.#context.kind()
    if (elected === this.#elected && !hasNewCode) return elected
    this.#elected = elected
    this.#rival = undefined
    this.#stopDispatcher()
    this.resyncSoon()
    return elected
  }

  #reportLoss(): void {
    this.#hasLoss = false
    this.report(['missed'])
  }

  /** Handles a hint at the elected replica. */
  #apply(report: Report): void {
    switch (report[0]) {
      case 'queued':
        return this.#enqueueInOrder(report[1])
      case 'passed':
        return void this.#sorter.holdBack(unpackOrder(report[1]))
      case 'begun':
        return this.#dispatcherOrTakeOver()?.recordBegun(report[1])
      case 'free':
        return this.#dispatcherOrTakeOver()?.free(report[1], report[2])
      case 'tenant':
        return
      case 'room':
        return this.#dispatcher?.dispatchSoon()
      case 'missed':
        return this.#resync(performance.now() + LATE_COMMIT_MS)
    }
  }

  /** Returns the dispatcher, or else schedules a takeover. The hint can then be dropped, because a takeover reads the store. */
  #dispatcherOrTakeOver(): Dispatcher | undefined {
    if (this.#dispatcher === undefined) this.#takeovers.wake()
    return this.#dispatcher
  }

  #resync(againAt: number): void {
    this.#resyncAgainAt = againAt
    this.#dispatcherOrTakeOver()?.resync()
  }

  #enqueueInOrder(request: SlotRequest): void {
    if (!this.#sorter.holdBack(timesOf(request), request)) this.#enqueue(request)
  }

  #enqueue(request: SlotRequest): void {
    this.#dispatcherOrTakeOver()?.enqueue(request)
  }

  #take(take: Take): void {
    // After a failure the dispatcher finds that the slot was not taken.
    this.#context.scope
      .runInStartContext(() => this.worker.take(take))
      .catch((error: unknown) => this.#log.report('taking a slot', error))
  }

  async #takeOverIfUsed(): Promise<number | void> {
    const isVacant = (): boolean => this.#peers.isSelf(this.#refreshElection()) && this.#dispatcher === undefined
    if (performance.now() < this.#nextTakeoverAt) return this.#nextTakeoverAt - performance.now()
    if (!isVacant()) return
    const { window }: QueueState = await this.#context.calls.load(pathOf(this.#options.workflow, WINDOW_KEY))
    if (this.#rival !== undefined && window?.scan !== this.#rival.scan) {
      this.#rival.scan = window?.scan
      this.#nextTakeoverAt = performance.now() + RIVAL_SILENCE_MS
      return RIVAL_SILENCE_MS
    }
    if (!(await this.#isUsed(window)) || !isVacant()) return
    this.#dispatcher = this.#newDispatcher()
    try {
      await this.#dispatcher.takeOver(this.#rival !== undefined)
    } catch (error) {
      this.#stopDispatcher()
      throw error
    }
  }

  /** Whether runs are queued, or an earlier dispatcher has left pending grants or tenants' rows to delete. */
  async #isUsed(window: QueueState['window']): Promise<boolean> {
    const { finder, kind } = this.#context
    if (window !== undefined && window.entries.length > 0) return true
    const queued = await finder.queued(kind(), { gte: QUEUE_PREFIX, lt: `${QUEUE_PREFIX}~` }, 1).next()
    return queued.done !== true || (await hasTenantRows(this.#context))
  }

  #newDispatcher(): Dispatcher {
    const takenOverAt = performance.now()
    return new Dispatcher(this.#context, {
      isPaused: (tenant) => this.pauses.has(tenant),
      capacityOf: (worker) => this.#capacityOf(worker),
      holdBack: (request, queuedAt) => this.#sorter.holdBackStored(request, queuedAt),
      wouldOvertake: (request) => this.#sorter.wouldOvertake(request, takenOverAt),
      send: (worker, take) => (this.#peers.isSelf(worker) ? this.#take(take) : this.#peers.tell(worker, take)),
      onDeposed: () => {
        this.#stopDispatcher()
        this.#rival = {}
        this.#nextTakeoverAt = performance.now() + jitter(DISPUTE_MS)
        this.#takeovers.wake()
      },
    })
  }

  #capacityOf(worker: Member): number {
    if (this.#peers.isSelf(worker)) return this.worker.announceCapacity()
    return this.#capacities.get(worker) ?? this.#context.kind().workflow!.perReplica
  }

  #stopDispatcher(): void {
    this.#dispatcher?.stop()
    this.#dispatcher = undefined
  }
}
