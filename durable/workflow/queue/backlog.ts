// The dispatcher's bounded cache of the queued runs, with a queue for each tenant. Hints add most requests. The rest come
// from the store: a refill reads one tenant's next requests, and a scan reads the first requests of every tenant. Both use
// the index on the stored field `group`, which sorts queued runs by tenant and then by priority.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import { storeTask } from '../../store/retry-log.ts'
import { FIRST_RANK, TenantQueue } from './tenant-queue.ts'
import type { QueueContext } from './queue-context.ts'
import { groupsOf, requestOf, type SlotRequest } from '../format/slot-request.ts'

/** The tenants and the queued runs of one workflow that are kept in memory. Others wait in the store. @limit Internal, with MAX_KNOWN_REQUESTS */
const MAX_KNOWN_TENANTS = 25_000
const MAX_KNOWN_REQUESTS = 50_000
/** The bounds of one tenant's share of MAX_KNOWN_REQUESTS. */
const MIN_TENANT_SHARE = 4
const MAX_TENANT_SHARE = 5_000
/** The runs of one tenant that are read at a time. Their rows must stay in the cache until their turn. */
const REFILL_ROWS = 2_000
/** Rows in one step of a scan over all tenants. */
const SCAN_ROWS = 64
const READS_AT_ONCE = 4

interface BacklogListener {
  /** Whether a request has got its slot, although its row may not show that yet. */
  hasSlot(id: string): boolean
  /** Returns true if a request from the store must wait for its caller's previous start. The listener then adds it later. */
  holdBack(request: SlotRequest, queuedAt: number): boolean
  onChange(queue: TenantQueue): void
  /** Called for each tenant that the first scan after a takeover finds, in the order of the scan. */
  onFirstScan(queue: TenantQueue): void
}

export class Backlog {
  /** By tenant. */
  readonly queues = new Map<string, TenantQueue>()
  /** Whether the first scan has yet to reach some tenants. */
  isInFirstScan = true
  readonly #context: QueueContext
  readonly #listener: BacklogListener
  readonly #requests = new Map<string, SlotRequest>()
  readonly #refills: BackgroundTask
  readonly #scans: BackgroundTask
  readonly #toRefill = new Set<TenantQueue>()
  /** For each running read, the ids of the requests that have ended since it began. Its result may still list them. */
  readonly #endedInReads = new Set<Set<string>>()
  /** Whether the store may have requests that no tenant's queue knows of. */
  #needsScan = true
  /** The group at which the running scan goes on. */
  #scanFrom: string | undefined
  #mayScan = false
  #auditFrom = QUEUE_PREFIX

  constructor(context: QueueContext, listener: BacklogListener) {
    const { scope } = context
    this.#context = context
    this.#listener = listener
    this.#refills = storeTask(scope, "reading a tenant's queued runs", ENTITY_POLL_MS, () => this.#refillAll())
    this.#scans = storeTask(scope, 'looking for queued runs', ENTITY_POLL_MS, () => this.#scanAll())
  }

  /** Whether tenants should be evicted early, to make room for the tenants that are only in the store. */
  get isNearlyFull(): boolean {
    return this.queues.size > 0.9 * MAX_KNOWN_TENANTS
  }

  /** Returns a tenant's queue, and opens it if necessary. */
  queueOf(tenant: string): TenantQueue {
    const known = this.queues.get(tenant)
    if (known !== undefined) return known
    const queue = this.#open(tenant)
    if (this.#needsScan || this.#scanFrom !== undefined) this.#reread(queue)
    return queue
  }

  add(request: SlotRequest): void {
    if (this.isNearlyFull && !this.queues.has(request.tenant)) return this.scan()
    const queue = this.queueOf(request.tenant)
    if (!this.#listener.hasSlot(request.id)) queue.add(request, this.#shareOf(queue))
    this.#reportChange(queue)
  }

  /** Removes a request that gets its slot. */
  remove(queue: TenantQueue, request: SlotRequest): void {
    queue.remove(request)
    this.#refillIfLow(queue)
  }

  /** Drops a request that no longer waits, and keeps the running reads from adding it again. */
  recordEnded(id: string): void {
    for (const ended of this.#endedInReads) ended.add(id)
    const request = this.#requests.get(id)
    if (request === undefined) return
    const queue = this.queues.get(request.tenant)!
    queue.remove(request)
    this.#reportChange(queue)
  }

  /** Drops a tenant without active slots from memory. If it still has requests, a later scan finds them. */
  evict(queue: TenantQueue): void {
    this.#needsScan ||= !queue.isIdle
    queue.dropFrom(FIRST_RANK)
    this.queues.delete(queue.tenant)
    this.#toRefill.delete(queue)
    this.#scans.wake()
  }

  /** Starts a scan in the background. */
  scan(): void {
    this.#needsScan = true
    this.#scans.wake()
  }

  /** Starts a scan at the tenant after `lastTenant`. Resolves after its first page of requests. @throws StoreFailed */
  async beginFirstScan(lastTenant: string | undefined): Promise<void> {
    if (lastTenant !== undefined) this.#scanFrom = await this.#scanStep(groupsOf(lastTenant).lt, true)
    // A scan from the beginning always follows, and finds the tenants up to `lastTenant`.
    if (this.#scanFrom === undefined) await this.#continueScan()
    this.#mayScan = true
    this.#scans.wake()
  }

  /** Reads one page of an endless scan, to find requests that no hint has reported. @throws StoreFailed */
  async audit(): Promise<void> {
    if (!this.isNearlyFull) this.#auditFrom = (await this.#scanStep(this.#auditFrom)) ?? QUEUE_PREFIX
  }

  #open(tenant: string): TenantQueue {
    const queue = new TenantQueue(tenant, this.#requests)
    this.queues.set(tenant, queue)
    return queue
  }

  #reread(queue: TenantQueue): void {
    queue.dropFrom(FIRST_RANK)
    this.#refillIfLow(queue)
  }

  #shareOf({ waiting }: TenantQueue): number {
    const share = Math.floor(MAX_KNOWN_REQUESTS / this.queues.size)
    const room = MAX_KNOWN_REQUESTS - this.#requests.size + waiting.length
    return Math.max(MIN_TENANT_SHARE, Math.min(MAX_TENANT_SHARE, share, room))
  }

  #refillSizeOf(queue: TenantQueue): number {
    return Math.min(REFILL_ROWS, this.#shareOf(queue))
  }

  #reportChange(queue: TenantQueue): void {
    this.#refillIfLow(queue)
    this.#listener.onChange(queue)
  }

  #refillIfLow(queue: TenantQueue): void {
    if (!queue.hasMoreInStore || queue.waiting.length > this.#refillSizeOf(queue) / 8 || this.#toRefill.has(queue))
      return
    this.#toRefill.add(queue)
    this.#refills.wake()
  }

  async #refillAll(): Promise<void> {
    while (this.#toRefill.size > 0) {
      const queues = this.#toRefill.values().take(READS_AT_ONCE)
      // A tenant must not have two reads at a time, so a failure is thrown only when all reads have ended.
      const reads = await Promise.allSettled(queues.map(async (queue) => await this.#refill(queue)))
      for (const read of reads) if (read.status === 'rejected') throw read.reason
    }
  }

  async #refill(queue: TenantQueue): Promise<void> {
    queue.beginRead()
    await this.#read(groupsOf(queue.tenant), this.#refillSizeOf(queue), (found, next) => {
      // The tenant may have been evicted during the read.
      if (!this.#toRefill.delete(queue)) return
      queue.endRead(found, next)
      this.#reportChange(queue)
    })
  }

  async #scanAll(): Promise<void> {
    const hasWork = (): boolean => this.#mayScan && (this.#needsScan || this.#scanFrom !== undefined)
    while (hasWork() && this.queues.size < MAX_KNOWN_TENANTS - SCAN_ROWS) await this.#continueScan()
  }

  async #continueScan(): Promise<void> {
    if (this.#scanFrom === undefined) this.#needsScan = false
    this.#scanFrom ??= QUEUE_PREFIX
    this.#scanFrom = await this.#scanStep(this.#scanFrom, this.isInFirstScan)
    if (this.#scanFrom === undefined && !this.#needsScan) this.isInFirstScan = false
  }

  /** Reads one page from the group `from` on. Returns where the next tenant begins, or undefined at the end. */
  async #scanStep(from: string, isFirst = false): Promise<string | undefined> {
    const queueOf = ({ tenant }: SlotRequest): TenantQueue => this.queues.get(tenant) ?? this.#open(tenant)
    return await this.#read({ gte: from, lt: `${QUEUE_PREFIX}~` }, SCAN_ROWS, (found, next) => {
      if (next !== undefined) queueOf(next).dropFrom(next)
      for (const request of found) queueOf(request).add(request, this.#shareOf(queueOf(request)))
      for (const queue of new Set(found.concat(next ?? []).map(queueOf))) {
        if (isFirst) this.#listener.onFirstScan(queue)
        this.#reportChange(queue)
      }
      return next && groupsOf(next.tenant).lt
    })
  }

  /** Reads up to `count` requests, and one more as `next`. `use` is called before any further hint can outdate them. */
  async #read<T>(
    group: ReturnType<typeof groupsOf>,
    count: number,
    use: (found: SlotRequest[], next: SlotRequest | undefined) => T,
  ): Promise<T> {
    const { finder, kind } = this.#context
    const ended = new Set<string>()
    const isWaiting = ({ id }: SlotRequest): boolean => !ended.has(id) && !this.#listener.hasSlot(id)
    const read: [request: SlotRequest, queuedAt: number][] = []
    this.#endedInReads.add(ended)
    try {
      // The margin is for runs that are taking their slots.
      for await (const { key, run } of finder.queued(kind(), group, count + MIN_TENANT_SHARE)) {
        const request = requestOf(key, run)
        if (isWaiting(request)) read.push([request, run.wokenAt])
        if (read.length > count) break
      }
      const found = read
        .slice(0, count)
        .filter(([request, queuedAt]) => isWaiting(request) && !this.#listener.holdBack(request, queuedAt))
      return use(
        found.map(([request]) => request),
        read[count]?.[0],
      )
    } finally {
      this.#endedInReads.delete(ended)
    }
  }
}
