// Puts the starts of one caller back in order. They reach the dispatcher through different replicas and commits.
// kind/start-order.ts explains a start's `at` and `previous`.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import type { StartTimes } from '../../kind/start-order.ts'
import { SEND_PREFIX } from '../../store/format.ts'
import { storeTask } from '../../store/retry-log.ts'
import { compareRanks, type SlotRequest } from '../format/slot-request.ts'
import type { QueueContext } from './queue-context.ts'

/** A queued run waits this long for its caller's previous start, which may have failed. @limit Internal */
export const START_ORDER_MS = 2_000
/** The wait grows up to this while the store has older sends, because the previous start may be among them. @limit Internal */
const MAX_START_ORDER_MS = 30_000
/** The most starts that are held back, and the most in each generation of released starts. */
const MAX_STARTS = 20_000
/** The time between two searches for overdue starts. */
const CHECK_MS = 250

/** A start that has arrived before its caller's previous start. */
interface EarlyStart {
  readonly previous: number
  /** Undefined if the start has queued nothing. */
  readonly request: SlotRequest | undefined
  /** Both by `performance.now()`. */
  readonly since: number
  until: number
}

export function timesOf({ ticket, after }: SlotRequest): StartTimes {
  return { at: ticket, previous: after }
}

export class StartSorter {
  readonly #context: QueueContext
  readonly #onRelease: (request: SlotRequest) => void
  readonly #timeouts: BackgroundTask
  /** The `at` of the released starts, in two generations, so that the older half can be dropped at once. */
  #released = new Set<number>()
  #releasedBefore = new Set<number>()
  /** By `at`, in the order of their arrival. */
  readonly #early = new Map<number, EarlyStart>()
  /** By a start's `at`, the starts that wait for it. There are two if the first of them has failed at its caller. */
  readonly #followers = new Map<number, Set<number>>()

  /** @param onRelease gets each request that was held back. The tenant's queue sorts requests that are released together. */
  constructor(context: QueueContext, onRelease: (request: SlotRequest) => void) {
    this.#context = context
    this.#onRelease = onRelease
    this.#timeouts = storeTask(context.scope, 'ordering starts', START_ORDER_MS, () => this.#releaseOverdue())
  }

  /** Returns true if the start is held back until its previous start arrives. Otherwise the request must be enqueued at once. */
  holdBack({ at, previous }: StartTimes, request?: SlotRequest): boolean {
    const known = this.#early.get(at)
    // The starts of two callers can have the same time.
    if (known !== undefined) return known.request?.id === request?.id
    if (this.#early.size >= MAX_STARTS) this.#releaseUpTo(Infinity)
    const isEarly = previous !== undefined && previous < at && !this.#wasReleased(previous) && !this.#wasReleased(at)
    if (!isEarly) {
      this.#releaseChain(at)
      return false
    }
    if (this.#early.size === 0) this.#timeouts.runAfter(START_ORDER_MS / 2)
    const since = performance.now()
    this.#early.set(at, { previous, request, since, until: since + START_ORDER_MS })
    this.#followers.getOrInsert(previous, new Set()).add(at)
    return true
  }

  /** Like {@link holdBack}, for a request from the store. An old request waits only for a start that is held back too. */
  holdBackStored(request: SlotRequest, queuedAt: number): boolean {
    const { at, previous } = timesOf(request)
    const isRecent = Math.abs(wallTime() - queuedAt) < START_ORDER_MS
    const mayWait = isRecent || (previous !== undefined && this.#early.has(previous))
    return this.holdBack({ at, previous: mayWait ? previous : undefined }, request)
  }

  /**
   * Whether a request must wait for an earlier request of its tenant that has been held back since a takeover. A takeover
   * breaks a caller's chain of starts, because the runs that have begun no longer name their previous starts.
   *
   * @param takenOverAt by `performance.now()`
   */
  wouldOvertake(later: SlotRequest, takenOverAt: number): boolean {
    for (const { request, since } of this.#early.values()) {
      if (since > takenOverAt + START_ORDER_MS) break
      if (request?.tenant === later.tenant && compareRanks(request, later) < 0) return true
    }
    return false
  }

  #wasReleased(at: number): boolean {
    return this.#released.has(at) || this.#releasedBefore.has(at)
  }

  /** Releases a start, and all the starts that wait behind it. */
  #releaseChain(first: number): void {
    const chain = [first]
    for (const at of chain) {
      chain.push(...(this.#followers.get(at) ?? []))
      this.#remember(at)
      const start = this.#early.get(at)
      if (start === undefined) continue
      this.#early.delete(at)
      const followers = this.#followers.get(start.previous)!
      followers.delete(at)
      if (followers.size === 0) this.#followers.delete(start.previous)
      if (start.request !== undefined) this.#onRelease(start.request)
    }
  }

  #remember(at: number): void {
    this.#released.add(at)
    if (this.#released.size < MAX_STARTS) return
    this.#releasedBefore = this.#released
    this.#released = new Set()
  }

  /** Releases the starts that have waited too long. All earlier starts are released too, or they would be overtaken. */
  async #releaseOverdue(): Promise<number | undefined> {
    const now = performance.now()
    const [oldest] = this.#early.values()
    if (oldest !== undefined && now - oldest.since > CHECK_MS) await this.#extendForSends()
    const overdue = this.#early.entries().filter(([, { until }]) => until <= now)
    this.#releaseUpTo(overdue.reduce((highest, [at]) => Math.max(highest, at), -Infinity))
    return this.#early.size > 0 ? CHECK_MS : undefined
  }

  #releaseUpTo(last: number): void {
    for (const at of this.#early.keys()) if (at <= last) this.#releaseChain(at)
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
