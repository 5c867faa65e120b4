import { hash } from 'node:crypto'
import type { FeedNews, Refusal } from '../kind/protocol.ts'
import { toBytes } from '../store/format.ts'

/** A batch ends with the view that passes this size or time, so that a crowded key delays no call. @limit Internal, with NEWS_BATCH_MS */
const NEWS_BATCH_BYTES = 1024 * 1024
const NEWS_BATCH_MS = 20

/** One encoded value, and the watchers that get it. */
export interface BatchValue {
  readonly bytes: Uint8Array
  readonly digest: string
  readonly ids: number[]
}

/** Builds one item of a feed, which has each distinct value once. */
export class NewsBatch {
  readonly #values = new Map<string, BatchValue>()
  #until = performance.now() + NEWS_BATCH_MS
  #isExtended = false
  #bytes = 0

  get isFull(): boolean {
    return this.#bytes >= NEWS_BATCH_BYTES || performance.now() > this.#until
  }

  /** Starts the time and the size again, once. A large state would otherwise be decoded and sent again for each user. */
  extend(): void {
    if (this.#isExtended) return
    this.#isExtended = true
    this.#until = performance.now() + NEWS_BATCH_MS
    this.#bytes = 0
  }

  valueFor(packed: string): BatchValue {
    let value = this.#values.get(packed)
    if (value !== undefined) return value
    const bytes = toBytes(packed)
    value = { bytes, digest: hash('sha256', bytes, 'base64'), ids: [] }
    this.#values.set(packed, value)
    this.#bytes += bytes.byteLength
    return value
  }

  /** Undefined if there is nothing to send. */
  finish(ends: readonly (readonly [number, Refusal | null])[]): FeedNews | undefined {
    const wanted = [...this.#values.values()].filter(({ ids }) => ids.length > 0)
    if (wanted.length + ends.length === 0) return undefined
    return { values: wanted.map(({ bytes, ids }) => [bytes, ids]), ends }
  }
}
