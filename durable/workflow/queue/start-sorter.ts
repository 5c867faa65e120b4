// Puts the starts of one caller back in order. They reach the dispatcher through different replicas and commits.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { StartOrder } from '../../kind/run-requests.ts'
import { storeTask } from '../../store/retry-log.ts'
import type { SlotRequest } from './slot-request.ts'

/** A queued run waits this long for its caller's previous start, which may have failed. @limit Internal */
export const START_ORDER_MS = 2_000
/** The starts that wait, and the tickets in each of the two sets of those that have passed. */
const MAX_STARTS = 20_000
/** The shortest time between two searches for overdue starts. */
const MIN_CHECK_MS = 50

interface EarlyStart {
  readonly after: number
  readonly request: SlotRequest | undefined
  /** By `performance.now()`. */
  readonly since: number
}

export class StartSorter {
  readonly #release: (request: SlotRequest) => void
  readonly #timeouts: BackgroundTask
  #passed = new Set<number>()
  #passedBefore = new Set<number>()
  /** By ticket, the oldest first. */
  readonly #early = new Map<number, EarlyStart>()
  /** The tickets that wait for each ticket. After a refused start there are two. */
  readonly #followers = new Map<number, Set<number>>()

  /** @param release gets each request that has waited. Those of one turn come in any order, and their line sorts them. */
  constructor(scope: CancelScope, release: (request: SlotRequest) => void) {
    this.#release = release
    this.#timeouts = storeTask(scope, 'ordering starts', START_ORDER_MS, async () => this.#releaseOverdue())
  }

  /** Returns true if it keeps a start until the previous one has come. Otherwise the caller must add it at once. */
  postpones([ticket, after]: StartOrder, request?: SlotRequest): boolean {
    const known = this.#early.get(ticket)
    // Two callers can have the same ticket.
    if (known !== undefined) return known.request?.id === request?.id
    const isEarly = after !== undefined && after < ticket && !this.#hasPassed(after) && !this.#hasPassed(ticket)
    if (!isEarly || this.#early.size >= MAX_STARTS) {
      this.#pass(ticket)
      return false
    }
    if (this.#early.size === 0) this.#timeouts.runAfter(START_ORDER_MS)
    this.#early.set(ticket, { after, request, since: performance.now() })
    this.#followers.set(after, (this.#followers.get(after) ?? new Set<number>()).add(ticket))
    return true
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
  #releaseOverdue(): number | undefined {
    const overdueSince = performance.now() - START_ORDER_MS
    const overdue = this.#early.entries().filter(([, { since }]) => since <= overdueSince)
    const last = overdue.reduce((highest, [ticket]) => Math.max(highest, ticket), -Infinity)
    for (const ticket of this.#early.keys()) if (ticket <= last) this.#pass(ticket)
    const [oldest] = this.#early.values()
    return oldest && Math.max(MIN_CHECK_MS, oldest.since - overdueSince)
  }
}
