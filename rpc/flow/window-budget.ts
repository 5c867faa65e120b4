/**
 * Bytes that an actor's streams may hold unread. A third is for growing windows. The rest covers 1,024 streams with
 * their initial window, which is never refused, and the frame that may overdraw it.
 */
export const WINDOW_BUDGET_BYTES = 384 * 1024 * 1024
/** A stream gets at most this part of what the others have left, so that a few stalled streams do not slow the rest. */
const SHARE = 1 / 4

/** One stream's part of the budget. */
export interface Lease {
  bytes: number
}

/** The memory by which the receive windows of one actor may grow. */
export class WindowBudget {
  #free = WINDOW_BUDGET_BYTES / 3
  readonly #abandoned = new FinalizationRegistry<Lease>((lease) => this.resize(lease, 0))

  /** The largest size that a lease may have now. */
  allowance(lease: Lease): number {
    return Math.floor(SHARE * Math.max(0, this.#free + lease.bytes))
  }

  resize(lease: Lease, bytes: number): void {
    this.#free += lease.bytes - bytes
    lease.bytes = bytes
  }

  /** Ends a lease when its holder is collected. A program may drop a finished stream without reading all of it. */
  endWith(holder: object, lease: Lease): void {
    this.#abandoned.register(holder, lease)
  }
}
