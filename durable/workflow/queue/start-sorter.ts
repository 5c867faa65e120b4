// Puts the starts of one caller back in order. They reach the dispatcher through different replicas and commits.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import type { StartOrder } from '../../kind/run-requests.ts'
import { SEND_PREFIX } from '../../store/format.ts'
import { storeTask } from '../../store/retry-log.ts'
import type { QueueContext } from './queue-context.ts'
import type { SlotRequest } from '../format/slot-request.ts'

/** A queued run waits this long for its caller's previous start, which may have failed. @limit Internal */
export const START_ORDER_MS = 2_000
/** It waits up to this long while older sends are in the store, because that start may be among them. @limit Internal */
const MAX_START_ORDER_MS = 30_000
/** The starts that wait, and the tickets in each of the two sets of those that have passed. */
const MAX_STARTS = 20_000
/** The time between two searches for overdue starts. */
const CHECK_MS = 250

interface EarlyStart {
  readonly after: number
  readonly request: SlotRequest | undefined
  /** Both by `performance.now()`. */
  readonly since: number
  until: number
}

export class StartSorter {
  readonly #context: QueueContext
  readonly #release: (request: SlotRequest) => void
  readonly #timeouts: BackgroundTask
  #passed = new Set<number>()
  #passedBefore = new Set<number>()
  /** By ticket, the oldest first. */
  readonly #early = new Map<number, EarlyStart>()
  /** The tickets that wait for each ticket. After a refused start there are two. */
  readonly #followers = new Map<number, Set<number>>()

  /** @param release gets each request that has waited. Those of one turn come in any order, and their line sorts them. */
  constructor(context: QueueContext, release: (request: SlotRequest) => void) {
    this.#context = context
    this.#release = release
    this.#timeouts = storeTask(context.scope, 'ordering starts', START_ORDER_MS, () => this.#releaseOverdue())
  }

  /** Returns true if it keeps a start until the previous one has come. Otherwise the caller must add it at once. */
  postpones([ticket, after]: StartOrder, request?: SlotRequest): boolean {
    const known = this.#early.get(ticket)
    // Two callers can have the same ticket.
    if (known !== undefined) return known.request?.id === request?.id
    if (this.#early.size >= MAX_STARTS) this.#releaseUpTo(Infinity)
    const isEarly = after !== undefined && after < ticket && !this.#hasPassed(after) && !this.#hasPassed(ticket)
    if (!isEarly) {
      this.#pass(ticket)
      return false
    }
    if (this.#early.size === 0) this.#timeouts.runAfter(START_ORDER_MS / 2)
    const since = performance.now()
    this.#early.set(ticket, { after, request, since, until: since + START_ORDER_MS })
    this.#followers.set(after, (this.#followers.get(after) ?? new Set<number>()).add(ticket))
    return true
  }

  /** The same for a request that was read from the store. The start before an old one may have run long ago. */
  postponesRead(request: SlotRequest, queuedAt: number): boolean {
    const { ticket, after } = request
    const isRecent = Math.abs(wallTime() - queuedAt) < START_ORDER_MS
    const mayWait = isRecent || (after !== undefined && this.#early.has(after))
    return this.postpones([ticket, mayWait ? after : undefined], request)
  }

  #hasPassed(ticket: number): boolean {
    return this.#passed.has(ticket) || this.#passedBefore.has(ticket)
  }

  /** Notes a ticket, and releases the starts behind it. */
  #pass(first: number): void {
    const tickets = [first]
    for (const ticket of tickets) {
      tickets.push(...(this.#followers.get(ticket) ?? []))
      this.#remember(ticket)
      const start = this.#early.get(ticket)
      if (start === undefined) continue
      this.#early.delete(ticket)
      const followers = this.#followers.get(start.after)!
      followers.delete(ticket)
      if (followers.size === 0) this.#followers.delete(start.after)
      if (start.request !== undefined) this.#release(start.request)
    }
  }

  #remember(ticket: number): void {
    this.#passed.add(ticket)
    if (this.#passed.size < MAX_STARTS) return
    this.#passedBefore = this.#passed
    this.#passed = new Set()
  }

  /** Releases the starts that have waited too long. Those with earlier tickets go too, or they would be overtaken. */
  async #releaseOverdue(): Promise<number | undefined> {
    const now = performance.now()
    const [oldest] = this.#early.values()
    if (oldest !== undefined && now - oldest.since > CHECK_MS) await this.#extendForSends()
    const overdue = this.#early.entries().filter(([, { until }]) => until <= now)
    this.#releaseUpTo(overdue.reduce((highest, [ticket]) => Math.max(highest, ticket), -Infinity))
    return this.#early.size > 0 ? CHECK_MS : undefined
  }

  #releaseUpTo(last: number): void {
    for (const ticket of this.#early.keys()) if (ticket <= last) this.#pass(ticket)
  }

  /** Restarts the wait of the starts that have overtaken a send. @throws StoreFailed */
  async #extendForSends(): Promise<void> {
    const { store, kind } = this.#context
    const timers = await store.due([kind().name], Math.floor(wallTime()))
    const send = timers.find(({ name, attempts }) => name.startsWith(SEND_PREFIX) && attempts === 0)
    if (send === undefined) return
    const now = performance.now()
    const sentAt = now - (wallTime() - send.due)
    for (const start of this.#early.values())
      if (sentAt <= start.since) start.until = Math.min(now + START_ORDER_MS, start.since + MAX_START_ORDER_MS)
  }
}
