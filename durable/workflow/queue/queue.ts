// One workflow's queue at one replica. It passes hints to the dispatcher, and becomes that when it is its turn.
import { areaLog } from '../../../node/actor/log.ts'
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { jitter } from '../../../node/async/backoff.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { readEnvSwitch } from '../../../node/input/environment.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { Member } from '../../../patterns/service/member.ts'
import { kinds } from '../../kind/kind.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import type { Heartbeat } from '../../routing/heartbeat.ts'
import type { KindReplicas } from '../../routing/kind-replicas.ts'
import { pathOf } from '../../store/format.ts'
import { RetryLog, storeTask } from '../../store/retry-log.ts'
import type { QueueNews, Report, Take } from './hints.ts'
import { Pauses } from './pauses.ts'
import type { QueueContext } from './queue-context.ts'
import { QueuePeers } from './queue-peers.ts'
import { WINDOW_KEY } from '../format/queue-state.ts'
import type { QueueState } from '../format/queue-state.ts'
import type { SlotRequest } from '../format/slot-request.ts'
import { StartSorter } from './start-sorter.ts'
import { storedTenants } from './take-over.ts'
import { Term } from './term.ts'
import { Worker } from './worker.ts'

/** How often a queue is compared with the store, although no hint is known to be lost. @limit Internal */
const QUEUE_AUDIT_MS = 30_000
/** The delay of a report that hints were lost. It bounds the work while they keep getting lost. */
const REPORT_LOSS_MS = 250
/** The store is read again at least this long after a loss, because a commit that has seemed to fail may still arrive. */
const LATE_COMMIT_MS = 1_000
/** A stopping replica waits this long for the deletion of its idle tenants' rows. */
const LAST_UNFENCE_MS = 500
/** Replicas that share a store and cannot see each other take turns as the dispatcher, for about this long. */
const DISPUTE_MS = 1_000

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
  readonly peers: QueuePeers
  readonly #options: QueueOptions
  readonly #context: QueueContext
  readonly #log: RetryLog
  readonly #sorter: StartSorter
  readonly #takeovers: BackgroundTask
  readonly #lossReports: BackgroundTask
  /** What each other replica has last said of its room. */
  readonly #rooms = new WeakMap<Member, number>()
  #dispatcher: Member | undefined
  /** Set while this replica is the dispatcher, once the queue has been used. */
  #term: Term | undefined
  /** The term that this replica's own stop has ended. */
  #lastTerm: Term | undefined
  #hasLoss = false
  #polledStamp: string | undefined
  #hasUnauditedChange = false
  /** All by `performance.now()`. */
  #resyncAgainAt = Infinity
  #nextTermAt = 0
  #auditedAt = performance.now()

  constructor(options: QueueOptions) {
    const { runtime, workflow, replicas, store, calls, finder, drivers } = options
    const { scope } = runtime
    const room = (): number => this.worker.announceRoom()
    this.#options = options
    this.#log = new RetryLog(scope)
    this.peers = new QueuePeers({ runtime, workflow, replicas, room, onLoss: () => this.resyncSoon() })
    this.#context = { scope, kind: () => kinds.get(workflow)!, store, calls, finder, peers: this.peers }
    this.pauses = new Pauses(this.#context, () => this.#wakeAllLines())
    this.worker = new Worker(this.#context, {
      isStopping: () => this.#isStopping,
      isPaused: (tenant) => this.pauses.has(tenant),
      isActive: (path) => drivers.isActive(path),
      report: (report, mayWait) => this.report(report, mayWait),
    })
    this.#sorter = new StartSorter(this.#context, (request) => this.#add(request))
    this.#takeovers = storeTask(scope, 'taking over a queue', ENTITY_POLL_MS, () => this.#takeOverIfUsed())
    this.#lossReports = storeTask(scope, 'reporting lost hints', ENTITY_POLL_MS, async () => this.#reportLoss())
    runtime.atEnd(async () => await waitAtMost(LAST_UNFENCE_MS, this.#unfenceAtStop()))
  }

  /** Whether this replica is the dispatcher, and has lately seen a queued run. */
  get hasLines(): boolean {
    return (this.#term?.dispatcher.backlog.lines.size ?? 0) > 0
  }

  /** Passes a hint to the dispatcher. Without one it is dropped, because the next reads the store. */
  report(report: Report, mayWait = false): void {
    const dispatcher = this.#findDispatcher()
    // The run is likely to get its slot here, and its first step needs a heartbeat.
    if (report[0] === 'queued') this.#options.heartbeat.start()
    if (this.peers.isSelf(dispatcher)) this.#apply(report)
    else if (dispatcher !== undefined) this.peers.tell(dispatcher, report, mayWait)
  }

  /** Has the dispatcher compare its queue with the store soon. */
  resyncSoon(): void {
    if (!this.#hasLoss) this.#lossReports.runAfter(REPORT_LOSS_MS)
    this.#hasLoss = true
  }

  /** Takes another replica's hints. @throws StoreFailed */
  async receive(peer: string, { room, hints }: QueueNews): Promise<void> {
    const { runtime, workflow, drivers } = this.#options
    const sender = this.peers.all.find(({ record }) => record.peerId === peer)
    const isReplica = runtime.discovery.state.registry.get(peer)?.modules.includes(workflow) === true
    const isDispatcher = this.peers.isSelf(this.#findDispatcher())
    if (sender !== undefined) this.#rooms.set(sender, room)
    for (const hint of hints) {
      if (hint[0] === 'pauses') await this.pauses.read()
      // The sender's record may not have arrived yet.
      else if (!isReplica) this.resyncSoon()
      else if (hint[0] === 'take') this.#take(hint)
      else if (hint[0] === 'yield') drivers.delayCommits(pathOf(workflow, hint[1]))
      else if (isDispatcher) this.#apply(hint)
      else this.resyncSoon()
    }
  }

  /** Asks a run's driver to leave a gap between its commits. */
  askToYield(key: string, peerId: string): void {
    const driver = this.peers.workers.find(({ record }) => record.peerId === peerId)
    if (driver !== undefined && !this.peers.isSelf(driver)) this.peers.tell(driver, ['yield', key])
  }

  /** Call it every few seconds. It reads nothing again while the store's change stamp stays the same. @throws StoreFailed */
  async poll(stamp: string | undefined): Promise<void> {
    const dispatcher = this.#findDispatcher()
    // It may then not be the poller of timers.
    if (dispatcher !== undefined && this.peers.all.some((one) => this.peers.isOld(one))) this.peers.probe(dispatcher)
    this.worker.prune()
    if (stamp === undefined || stamp !== this.#polledStamp) {
      await this.pauses.read()
      this.#polledStamp = stamp
      this.#hasUnauditedChange = true
    }
    if (performance.now() > this.#resyncAgainAt) this.#resync(Infinity)
    if (!this.#isAuditDue()) return
    this.#auditedAt = performance.now()
    this.#takeovers.wake()
    await this.#term?.audit()
    this.#hasUnauditedChange = false
  }

  #isAuditDue(): boolean {
    if (!this.#hasUnauditedChange && !this.hasLines) return false
    // Without queries, each audit lists all runs.
    if (this.#term === undefined && !this.#context.finder.canFind) return false
    // Tests switch the audits off, because those would hide a lost hint.
    return performance.now() - this.#auditedAt >= QUEUE_AUDIT_MS && readEnvSwitch('GREENROOM_QUEUE_AUDITS') !== 'off'
  }

  get #isStopping(): boolean {
    const { drain, scope } = this.#options.runtime
    return drain.hasBegun || scope.cancelled
  }

  /** Returns the replica that should be the dispatcher now, and ends a term that is outdated. */
  #findDispatcher(): Member | undefined {
    const { dispatcher } = this.peers
    const hasNewCode = this.#term !== undefined && this.#term.kind !== this.#context.kind()
    if (dispatcher === this.#dispatcher && !hasNewCode) return dispatcher
    this.#dispatcher = dispatcher
    this.#endTerm()
    this.resyncSoon()
    return dispatcher
  }

  #reportLoss(): void {
    this.#hasLoss = false
    this.report(['missed'])
  }

  #apply(report: Report): void {
    if (report[0] === 'passed') return void this.#sorter.postpones(report[1])
    if (report[0] === 'queued') return this.#addInOrder(report[1])
    if (report[0] === 'missed') return this.#resync(performance.now() + LATE_COMMIT_MS)
    if (this.#term === undefined) return report[0] === 'room' ? undefined : this.#takeovers.wake()
    const { dispatcher } = this.#term
    switch (report[0]) {
      case 'begun':
        return dispatcher.recordBegun(report[1])
      case 'free':
        return dispatcher.free(report[1], report[2])
      case 'tenant':
        return dispatcher.backlog.reread(dispatcher.backlog.lineOf(report[1]))
      case 'room':
        return dispatcher.dispatchSoon()
    }
  }

  #resync(againAt: number): void {
    this.#resyncAgainAt = againAt
    if (this.#term === undefined) this.#takeovers.wake()
    else this.#term.resync()
  }

  #addInOrder(request: SlotRequest): void {
    if (!this.#sorter.postpones([request.ticket, request.after], request)) this.#add(request)
  }

  #add(request: SlotRequest): void {
    if (this.#term === undefined) this.#takeovers.wake()
    else this.#term.dispatcher.backlog.add(request)
  }

  #take(take: Take): void {
    // After a failure the dispatcher finds that the slot was not taken.
    this.#context.scope
      .runInStartContext(() => this.worker.take(take))
      .catch((error: unknown) => this.#log.note('taking a slot', error))
  }

  #wakeAllLines(): void {
    const dispatcher = this.#term?.dispatcher
    for (const line of dispatcher?.backlog.lines.values() ?? []) dispatcher!.wake(line)
  }

  async #takeOverIfUsed(): Promise<number | void> {
    const isVacant = (): boolean => this.peers.isSelf(this.#findDispatcher()) && this.#term === undefined
    if (performance.now() < this.#nextTermAt) return this.#nextTermAt - performance.now()
    if (!isVacant() || !(await this.#isUsed()) || !isVacant()) return
    this.#term = this.#newTerm()
    try {
      await this.#term.begin()
    } catch (error) {
      this.#endTerm()
      throw error
    }
  }

  /** Whether runs are queued, or an earlier dispatcher has left rows or keys to delete. */
  async #isUsed(): Promise<boolean> {
    const { calls, finder, kind } = this.#context
    const { window }: QueueState = await calls.load(pathOf(kind().name, WINDOW_KEY))
    if (window !== undefined && window.entries.length > 0) return true
    const queued = await finder.queued(kind(), { gte: QUEUE_PREFIX, lt: `${QUEUE_PREFIX}~` }, 1).next()
    return queued.done !== true || (await storedTenants(this.#context).next()).done !== true
  }

  #newTerm(): Term {
    return new Term(this.#context, {
      isPaused: (tenant) => this.pauses.has(tenant),
      roomOf: (worker) => this.#roomOf(worker),
      postpones: (request, queuedAt) => this.#sorter.postponesRead(request, queuedAt),
      send: (worker, take) => (this.peers.isSelf(worker) ? this.#take(take) : this.peers.tell(worker, take)),
      onLost: () => {
        this.#endTerm()
        this.#nextTermAt = performance.now() + jitter(DISPUTE_MS)
        this.#takeovers.wake()
      },
    })
  }

  #roomOf(worker: Member): number {
    if (this.peers.isSelf(worker)) return this.worker.announceRoom()
    return this.#rooms.get(worker) ?? this.#context.kind().workflow!.perReplica
  }

  #endTerm(): void {
    this.#term?.end()
    if (this.#isStopping) this.#lastTerm ??= this.#term
    this.#term = undefined
  }

  async #unfenceAtStop(): Promise<void> {
    this.#endTerm()
    try {
      await this.#lastTerm?.unfenceIdle()
    } catch (error) {
      // The next dispatcher deletes them.
      areaLog('store').debug(`the rows of idle tenants stay in the store: ${describeError(error)}`)
    }
  }
}
