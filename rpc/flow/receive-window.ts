import { ProtocolError } from '../../node/errors/errors.ts'
import type { FlowLink } from './link.ts'
import { IDLE_WINDOW_MS, type Lease } from './window-budget.ts'

/**
 * A stream's initial and smallest window, which is how far the producer may run ahead of the reader. One item may
 * exceed it by a frame.
 * @limit Internal, with WINDOW_BYTES
 */
export const WINDOW_ITEMS = 1_024
export const WINDOW_BYTES = 128 * 1024
/** The same for a stream beside many others. With full windows, their stuck readers would hold gigabytes. @limit Internal, with NARROW_WINDOW_BYTES */
const NARROW_WINDOW_ITEMS = 32
const NARROW_WINDOW_BYTES = 4 * 1024
/** The largest window of a stream. @limit Internal, with MAX_WINDOW_BYTES */
export const MAX_WINDOW_ITEMS = 192 * 1_024
export const MAX_WINDOW_BYTES = 24 * 1024 * 1024
/** The largest window on a unix socket, where the number of items does not grow. @limit Internal */
// Enough to keep the socket's buffer full while credits return.
export const MAX_LOCAL_WINDOW_BYTES = 1024 * 1024
/** The least that the budget charges for an item, because small items take more memory than bytes on the wire. */
const ITEM_BYTES = WINDOW_BYTES / WINDOW_ITEMS
/** The window for a large value whose size is not known yet. */
const LARGE_VALUE_BYTES = 8 * 1024 * 1024

export interface WindowSize {
  readonly items: number
  readonly bytes: number
}

export const WIDE_WINDOW: WindowSize = { items: WINDOW_ITEMS, bytes: WINDOW_BYTES }
export const NARROW_WINDOW: WindowSize = { items: NARROW_WINDOW_ITEMS, bytes: NARROW_WINDOW_BYTES }

/**
 * Decides how much credit a stream's receiver grants.
 *
 * The window is twice what the consumer took during the last loaded round trip. So it grows while the consumer waits
 * for the link, and shrinks when the consumer is slow. Without a negotiated link it keeps its initial size.
 */
export class ReceiveWindow {
  readonly #link: FlowLink | undefined
  readonly #grant: (items: number, bytes: number) => void
  readonly #reclaim: () => void
  #lease: Lease | undefined
  readonly initial: WindowSize
  #items: number
  #bytes: number
  /** Consumed, but not yet returned as credit. */
  #takenItems = 0
  #takenBytes = 0
  /** Exponentially decaying sums of what was consumed. */
  #recentItems = 0
  #recentBytes = 0
  #grantedAt = performance.now()
  /** Whether anything was consumed since the sender was last asked for its credit. */
  #mayReclaim = false
  #closed = false

  /** @param reclaim asks the sender to return unused credit */
  constructor(
    link: FlowLink | undefined,
    grant: (items: number, bytes: number) => void,
    reclaim: () => void,
    initial: WindowSize = WIDE_WINDOW,
  ) {
    this.initial = initial
    this.#items = initial.items
    this.#bytes = initial.bytes
    this.#link = link
    this.#grant = grant
    this.#reclaim = reclaim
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
    this.#mayReclaim = true
    if (this.#takenItems * 2 >= this.#items || this.#takenBytes * 4 >= this.#bytes) this.#update(reserved, 0)
  }

  /** Opens the window before a large value arrives, which saves a round trip. */
  expectLargeValue(): void {
    if (this.#link?.negotiated === true) this.#update(0, LARGE_VALUE_BYTES)
  }

  /** Shrinks the window by credit that the sender gave up. @throws ProtocolError if it never had that much to spare */
  onReturn(items: number, bytes: number): void {
    if (
      this.#items - items < this.initial.items ||
      this.#bytes - bytes < this.initial.bytes ||
      !this.covers(items, bytes)
    )
      throw new ProtocolError('more credits were returned than the window has grown by')
    // What was consumed before the stream went idle must not grow the window again.
    this.#items -= items + this.#takenItems
    this.#bytes -= bytes + this.#takenBytes
    this.#takenItems = 0
    this.#takenBytes = 0
    this.#recentItems = 0
    this.#recentBytes = 0
    this.#update(0, 0)
  }

  /** Stops granting, and returns the budget except for what is still queued. */
  close(queuedItems: number, queuedBytes: number): void {
    const lease = this.#lease
    const wasClosed = this.#closed
    this.#closed = true
    if (lease === undefined) return
    // The budget holds the lease, which must not keep this window from being collected.
    lease.reclaim = undefined
    this.#link?.budget.resize(lease, Math.min(lease.bytes, this.#growthOf(queuedItems, queuedBytes)))
    if (!wasClosed && lease.bytes > 0) this.#link?.budget.endWith(this, lease)
  }

  #reclaimIfIdle(): void {
    const idleMs = Math.max(IDLE_WINDOW_MS, 2 * this.#link!.peerTargetMs)
    if (!this.#mayReclaim || performance.now() - this.#grantedAt < idleMs) return
    this.#mayReclaim = false
    this.#reclaim()
  }

  #update(reserved: number, expected: number): void {
    if (this.#closed) return
    const heldItems = this.#items - this.#takenItems
    const heldBytes = this.#bytes - this.#takenBytes
    const link = this.#link
    if (link?.negotiated === true) {
      this.#lease ??= { bytes: 0, reclaim: () => this.#reclaimIfIdle() }
      this.#measure(link.peerTargetMs)
      const largest = link.isLocal ? MAX_LOCAL_WINDOW_BYTES : MAX_WINDOW_BYTES
      const initial = this.initial
      const most = Math.min(largest, initial.bytes + link.budget.allowance(this.#lease))
      const items = Math.min(2 * this.#recentItems, most / ITEM_BYTES, link.isLocal ? WINDOW_ITEMS : Infinity)
      const bytes = Math.min(Math.max(2 * this.#recentBytes, expected), most)
      // Only the sender can give up credit that was granted.
      this.#items = Math.floor(Math.max(heldItems, items, initial.items))
      this.#bytes = Math.floor(Math.max(heldBytes, bytes, Math.min(MAX_WINDOW_BYTES, initial.bytes + reserved)))
      link.budget.resize(this.#lease, this.#growthOf(this.#items, this.#bytes - reserved))
      if (most < largest && Math.max(items * ITEM_BYTES, bytes) >= most) link.budget.reclaim()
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

  #growthOf(items: number, bytes: number): number {
    return Math.max(0, Math.max(items * ITEM_BYTES, bytes) - this.initial.bytes)
  }
}
