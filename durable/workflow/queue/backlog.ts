// The queued runs that a dispatcher knows. It learns of them by hints, and reads the store for those that it has left out.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import { storeTask } from '../../store/retry-log.ts'
import { FIRST_RANK, Line } from './tenant-queue.ts'
import type { QueueContext } from './queue-context.ts'
import { groupsOf, requestOf, type SlotRequest } from '../format/slot-request.ts'

/** The tenants and the queued runs of one workflow that are kept in memory. Others wait in the store. @limit Internal, with MAX_KNOWN_REQUESTS */
const MAX_LINES = 25_000
const MAX_KNOWN_REQUESTS = 50_000
/** One tenant's share of those runs lies between these. */
const MIN_LINE_LENGTH = 4
const MAX_LINE_LENGTH = 5_000
/** The runs of one tenant that are read at a time. Their rows must stay in the cache until their turn. */
const REFILL_ROWS = 2_000
/** Rows in one step of a scan over all tenants. */
const SCAN_ROWS = 64
const READS_AT_ONCE = 4

interface BacklogListener {
  /** Whether a request has got its slot, although its row may not show that yet. */
  isHeld(id: string): boolean
  /** Keeps a request that was read, if it must wait for an earlier start. */
  postpones(request: SlotRequest, queuedAt: number): boolean
  onOpen(line: Line): void
  onChange(line: Line): void
  /** Gets the lines that the first scan finds, in the order of their turns. */
  onFound(line: Line): void
}

export class Backlog {
  /** By tenant. */
  readonly lines = new Map<string, Line>()
  /** Whether the first scan has yet to reach some tenants. */
  isInFirstScan = true
  readonly #context: QueueContext
  readonly #listener: BacklogListener
  readonly #requests = new Map<string, SlotRequest>()
  readonly #refills: BackgroundTask
  readonly #scans: BackgroundTask
  readonly #toRefill = new Set<Line>()
  /** For each read that is running, the ids that have ended since it began. */
  readonly #endedInReads = new Set<Set<string>>()
  /** Whether the store may have requests that no line accounts for. */
  #needsScan = true
  /** The group at which the running scan goes on. */
  #scanFrom: string | undefined
  #hasBegun = false
  #auditFrom = QUEUE_PREFIX

  constructor(context: QueueContext, listener: BacklogListener) {
    const { scope } = context
    this.#context = context
    this.#listener = listener
    this.#refills = storeTask(scope, "reading a tenant's queued runs", ENTITY_POLL_MS, () => this.#refillAll())
    this.#scans = storeTask(scope, 'looking for queued runs', ENTITY_POLL_MS, () => this.#scanAll())
  }

  /** Whether lines should make room for other tenants. */
  get isCrowded(): boolean {
    return this.lines.size > 0.9 * MAX_LINES
  }

  /** Returns a tenant's line, and opens it if necessary. */
  lineOf(tenant: string): Line {
    const known = this.lines.get(tenant)
    if (known !== undefined) return known
    const line = this.#open(tenant)
    if (this.#needsScan || this.#scanFrom !== undefined) this.reread(line)
    return line
  }

  add(request: SlotRequest): void {
    if (this.#listener.isHeld(request.id)) return
    if (this.isCrowded && !this.lines.has(request.tenant)) return this.scan()
    const line = this.lineOf(request.tenant)
    line.add(request, this.#capacityOf(line))
    this.#reportChange(line)
  }

  /** Removes a request that gets its slot. */
  remove(line: Line, request: SlotRequest): void {
    line.remove(request)
    this.#refillIfLow(line)
  }

  /** Takes the end of a request or its slot. */
  recordEnded(id: string): void {
    for (const ended of this.#endedInReads) ended.add(id)
    const request = this.#requests.get(id)
    if (request === undefined) return
    const line = this.lines.get(request.tenant)!
    line.remove(request)
    this.#reportChange(line)
  }

  reread(line: Line): void {
    line.cutAt(FIRST_RANK)
    this.#refillIfLow(line)
  }

  /** Forgets a line that holds no slot. */
  close(line: Line): void {
    this.#needsScan ||= !line.isIdle
    line.cutAt(FIRST_RANK)
    this.lines.delete(line.tenant)
    this.#toRefill.delete(line)
    this.#scans.wake()
  }

  /** Looks at the first requests of every tenant. */
  scan(): void {
    this.#needsScan = true
    this.#scans.wake()
  }

  /** Looks at every tenant, beginning after this one. It returns after the first that have requests. @throws StoreFailed */
  async beginFirstScan(lastTenant: string | undefined): Promise<void> {
    if (lastTenant !== undefined) this.#scanFrom = await this.#scanStep(groupsOf(lastTenant).lt, true)
    // The scan from the start follows, and finds the others.
    if (this.#scanFrom === undefined) await this.#continueScan()
    this.#hasBegun = true
    this.#scans.wake()
  }

  /** Does one step of an endless scan. @throws StoreFailed */
  async audit(): Promise<void> {
    if (!this.isCrowded) this.#auditFrom = (await this.#scanStep(this.#auditFrom)) ?? QUEUE_PREFIX
  }

  #open(tenant: string): Line {
    const line = new Line(tenant, this.#requests)
    this.lines.set(tenant, line)
    this.#listener.onOpen(line)
    return line
  }

  #capacityOf({ waiting }: Line): number {
    const share = Math.floor(MAX_KNOWN_REQUESTS / this.lines.size)
    const room = MAX_KNOWN_REQUESTS - this.#requests.size + waiting.length
    return Math.max(MIN_LINE_LENGTH, Math.min(MAX_LINE_LENGTH, share, room))
  }

  #refillSizeOf(line: Line): number {
    return Math.min(REFILL_ROWS, this.#capacityOf(line))
  }

  #reportChange(line: Line): void {
    this.#refillIfLow(line)
    this.#listener.onChange(line)
  }

  #refillIfLow(line: Line): void {
    if (!line.hasMore || line.waiting.length > this.#refillSizeOf(line) / 8 || this.#toRefill.has(line)) return
    this.#toRefill.add(line)
    this.#refills.wake()
  }

  async #refillAll(): Promise<void> {
    while (this.#toRefill.size > 0) {
      const lines = this.#toRefill.values().take(READS_AT_ONCE)
      // A line must not have two reads at a time, so a failure waits for the others.
      const reads = await Promise.allSettled(lines.map(async (line) => await this.#refill(line)))
      for (const read of reads) if (read.status === 'rejected') throw read.reason
    }
  }

  async #refill(line: Line): Promise<void> {
    line.beginRead()
    await this.#read(groupsOf(line.tenant), this.#refillSizeOf(line), (found, next) => {
      // Otherwise it was closed meanwhile.
      if (!this.#toRefill.delete(line)) return
      line.endRead(found, next)
      this.#reportChange(line)
    })
  }

  async #scanAll(): Promise<void> {
    const hasWork = (): boolean => this.#hasBegun && (this.#needsScan || this.#scanFrom !== undefined)
    while (hasWork() && this.lines.size < MAX_LINES - SCAN_ROWS) await this.#continueScan()
  }

  async #continueScan(): Promise<void> {
    if (this.#scanFrom === undefined) this.#needsScan = false
    this.#scanFrom ??= QUEUE_PREFIX
    this.#scanFrom = await this.#scanStep(this.#scanFrom, this.isInFirstScan)
    if (this.#scanFrom === undefined && !this.#needsScan) this.isInFirstScan = false
  }

  /** Reads some requests from a group on. Returns the first group after their last tenant, unless nothing is left. */
  async #scanStep(from: string, isFirst = false): Promise<string | undefined> {
    const lineOf = ({ tenant }: SlotRequest): Line => this.lines.get(tenant) ?? this.#open(tenant)
    return await this.#read({ gte: from, lt: `${QUEUE_PREFIX}~` }, SCAN_ROWS, (found, next) => {
      if (next !== undefined) lineOf(next).cutAt(next)
      for (const request of found) lineOf(request).add(request, this.#capacityOf(lineOf(request)))
      for (const line of new Set(found.concat(next ?? []).map(lineOf))) {
        if (isFirst) this.#listener.onFound(line)
        this.#reportChange(line)
      }
      return next && groupsOf(next.tenant).lt
    })
  }

  /** Reads up to `count` requests, and the next. `use` runs before any further hint can outdate them. */
  async #read<T>(
    group: ReturnType<typeof groupsOf>,
    count: number,
    use: (found: SlotRequest[], next: SlotRequest | undefined) => T,
  ): Promise<T> {
    const { finder, kind } = this.#context
    const ended = new Set<string>()
    const isWaiting = ({ id }: SlotRequest): boolean => !ended.has(id) && !this.#listener.isHeld(id)
    const read: [request: SlotRequest, queuedAt: number][] = []
    this.#endedInReads.add(ended)
    try {
      // The margin is for runs that are taking their slots.
      for await (const { key, run } of finder.queued(kind(), group, count + MIN_LINE_LENGTH)) {
        const request = requestOf(key, run)
        if (isWaiting(request)) read.push([request, run.wokenAt])
        if (read.length > count) break
      }
      const found = read.slice(0, count).filter((one) => isWaiting(one[0]) && !this.#listener.postpones(...one))
      return use(
        found.map(([request]) => request),
        read[count]?.[0],
      )
    } finally {
      this.#endedInReads.delete(ended)
    }
  }
}
