/**
 * The encoded stream data that an actor holds unread. A third is for windows that grow, and the rest is for the initial
 * windows of 1,024 streams. Further streams still get their initial window.
 * @limit Internal
 */
// Each of those streams counts with its initial window and the frame that may overdraw it.
export const WINDOW_BUDGET_BYTES = 384 * 1024 * 1024
/** A stream gets at most this part of what the others have left, so that a few stalled streams do not slow the rest. */
const SHARE = 1 / 4
/**
 * A stream that has been idle this long, and for at least four round trips, gives up its grown window if other streams
 * need the budget.
 * @limit Internal
 */
export const IDLE_WINDOW_MS = 1_000

/** One stream's part of the budget. */
export interface Lease {
  bytes: number
  /** Asks the stream's sender to return its credit, if the stream is idle. */
  reclaim?: (() => void) | undefined
}

/** The memory by which the receive windows of one actor may grow. */
export class WindowBudget {
  #free = WINDOW_BUDGET_BYTES / 3
  readonly #leases = new Set<Lease>()
  #reclaimAt = 0
  readonly #abandoned = new FinalizationRegistry<Lease>((lease) => this.resize(lease, 0))

  /** The largest size that a lease may have now. */
  allowance(lease: Lease): number {
    return Math.floor(SHARE * Math.max(0, this.#free + lease.bytes))
  }

  resize(lease: Lease, bytes: number): void {
    this.#free += lease.bytes - bytes
    lease.bytes = bytes
    if (bytes > 0) this.#leases.add(lease)
    else this.#leases.delete(lease)
  }

  /** Asks idle streams for their leases, which come back a round trip later. */
  reclaim(): void {
    const now = performance.now()
    if (now < this.#reclaimAt) return
    this.#reclaimAt = now + IDLE_WINDOW_MS / 4
    for (const lease of this.#leases) lease.reclaim?.()
  }

  /** Ends a lease when its holder is collected. A program may drop a finished stream without reading all of it. */
  endWith(holder: object, lease: Lease): void {
    this.#abandoned.register(holder, lease)
  }
}
