import type { Link } from './link.ts'
import type { Lease } from './window-budget.ts'

/** A stream's initial and smallest window. One frame may overdraw the bytes. */
export const WINDOW_ITEMS = 1_024
export const WINDOW_BYTES = 128 * 1024
/** The largest window. */
export const MAX_WINDOW_ITEMS = 192 * 1_024
export const MAX_WINDOW_BYTES = 24 * 1024 * 1024
/** The least that the budget charges for an item, because small items take more memory than bytes on the wire. */
const ITEM_BYTES = WINDOW_BYTES / WINDOW_ITEMS
/** The window for a large value whose size is not known yet. */
const LARGE_VALUE_BYTES = 8 * 1024 * 1024

/**
 * Decides how much credit a stream's receiver grants.
 *
 * The window is twice what the consumer took during the last loaded round trip. So it grows while the consumer waits
 * for the link, and shrinks when the consumer is slow. Without a negotiated link it keeps its initial size.
 */
export class ReceiveWindow {
  readonly #link: Link | undefined
  readonly #grant: (items: number, bytes: number) => void
  readonly #lease: Lease = { bytes: 0 }
  #items = WINDOW_ITEMS
  #bytes = WINDOW_BYTES
  /** Consumed, but not yet returned as credit. */
  #takenItems = 0
  #takenBytes = 0
  /** Exponentially decaying sums of what was consumed. */
  #recentItems = 0
  #recentBytes = 0
  #grantedAt = performance.now()
  #closed = false

  constructor(link: Link | undefined, grant: (items: number, bytes: number) => void) {
    this.#link = link
    this.#grant = grant
  }

  get hasGrown(): boolean {
    return this.#bytes > WINDOW_BYTES
  }

  /** Whether the sender had credit for this many unconsumed items and bytes. */
  covers(items: number, bytes: number): boolean {
    return items + this.#takenItems <= this.#items && bytes + this.#takenBytes <= this.#bytes
  }

  /**
   * Counts what was consumed. Credits are batched until half of the window's items or a quarter of its bytes are due.
   *
   * @param reserved bytes still to come of a large item whose memory is already reserved
   */
  take(items: number, bytes: number, reserved: number): void {
    this.#takenItems += items
    this.#takenBytes += bytes
    if (this.#takenItems * 2 >= this.#items || this.#takenBytes * 4 >= this.#bytes) this.#update(reserved, 0)
  }

  /** Opens the window before a large value arrives, which saves a round trip. */
  expectLargeValue(): void {
    if (this.#link?.negotiated === true) this.#update(0, LARGE_VALUE_BYTES)
  }

  /** Stops granting, and returns the budget except for what is still queued. */
  close(queuedItems: number, queuedBytes: number): void {
    const lease = this.#lease
    this.#link?.budget.resize(lease, Math.min(lease.bytes, growthOf(queuedItems, queuedBytes)))
    if (!this.#closed && lease.bytes > 0) this.#link?.budget.endWith(this, lease)
    this.#closed = true
  }

  #update(reserved: number, expected: number): void {
    if (this.#closed) return
    const heldItems = this.#items - this.#takenItems
    const heldBytes = this.#bytes - this.#takenBytes
    const link = this.#link
    if (link?.negotiated === true) {
      this.#measure(link.peerTargetMs)
      const most = Math.min(MAX_WINDOW_BYTES, WINDOW_BYTES + link.budget.allowance(this.#lease))
      const items = Math.min(2 * this.#recentItems, most / ITEM_BYTES)
      const bytes = Math.min(Math.max(2 * this.#recentBytes, expected), most)
      // Credit that was granted cannot be taken back.
      this.#items = Math.floor(Math.max(heldItems, items, WINDOW_ITEMS))
      this.#bytes = Math.floor(Math.max(heldBytes, bytes, Math.min(MAX_WINDOW_BYTES, WINDOW_BYTES + reserved)))
      link.budget.resize(this.#lease, growthOf(this.#items, this.#bytes - reserved))
    }
    this.#takenItems = 0
    this.#takenBytes = 0
    if (this.#items > heldItems || this.#bytes > heldBytes)
      this.#grant(this.#items - heldItems, this.#bytes - heldBytes)
  }

  #measure(periodMs: number): void {
    const now = performance.now()
    const periods = periodMs === 0 ? 0 : (now - this.#grantedAt) / periodMs
    const kept = Math.exp(-periods)
    // What was taken over several periods counts with its average.
    const weight = Math.min(1, 1 / periods)
    this.#grantedAt = now
    this.#recentItems = kept * this.#recentItems + weight * this.#takenItems
    this.#recentBytes = kept * this.#recentBytes + weight * this.#takenBytes
  }
}

function growthOf(items: number, bytes: number): number {
  return Math.max(0, Math.max(items * ITEM_BYTES, bytes) - WINDOW_BYTES)
}
