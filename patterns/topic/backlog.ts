import { Fifo } from '../../node/async/fifo.ts'
import { type Batch, countOf, type Messages, weightOf } from './batch.ts'

/**
 * The unread messages of one subscription. Beyond this size or the option `buffer`, the oldest are dropped and counted.
 * @limit Internal
 */
export const MAX_TOPIC_BUFFER_BYTES = 64 * 1024 * 1024

interface Entry {
  readonly batch: Batch
  /** Messages that were lost just before this batch. */
  readonly gap: number
}

/** A subscription's unread messages and the gaps between them. Messages stay encoded until they are read. */
export class Backlog {
  readonly #capacity: number
  readonly #onLoss: (count: number) => void
  readonly #open: (batch: Batch) => Messages
  readonly #later = new Fifo<Entry>()
  /** The batch that is being read. */
  #batch: Batch | undefined
  #decoded: Messages | undefined
  #index = 0
  #size = 0
  #weight = 0
  #gapAtFront = 0
  #gapAtEnd = 0

  constructor(capacity: number, onLoss: (count: number) => void, open: (batch: Batch) => Messages) {
    this.#open = open
    this.#capacity = capacity
    this.#onLoss = onLoss
  }

  get size(): number {
    return this.#size
  }

  /** Appends messages, and drops the oldest ones that no longer fit. */
  push(batch: Batch): void {
    this.#later.push({ batch, gap: this.#gapAtEnd })
    this.#gapAtEnd = 0
    this.#size += countOf(batch)
    this.#weight += weightOf(batch)
    if (this.#batch === undefined) this.#nextBatch()
    while (this.#size > this.#capacity) this.#drop(this.#size - this.#capacity)
    while (this.#weight > MAX_TOPIC_BUFFER_BYTES) this.#drop(Infinity)
  }

  /** @param count Infinity if it is unknown */
  pushGap(count: number): void {
    if (this.#batch === undefined) this.#gapAtFront += count
    else this.#gapAtEnd += count
    if (count !== Infinity) this.#onLoss(count)
  }

  /** Removes and returns the number of messages lost before the next one. Call it before each {@link shift}. */
  takeGap(): number {
    while (this.#batch !== undefined && this.#decoded === undefined) {
      try {
        this.#decoded = this.#open(this.#batch)
      } catch {
        this.#drop(Infinity)
      }
    }
    const gap = this.#gapAtFront
    this.#gapAtFront = 0
    return gap
  }

  shift(): unknown {
    const message = this.#decoded!.at(this.#index)
    this.#advance(1)
    return message
  }

  clear(): void {
    this.#later.clear()
    this.#batch = undefined
    this.#decoded = undefined
    this.#size = 0
    this.#weight = 0
  }

  /** Drops messages of the current batch only. */
  #drop(most: number): void {
    const count = Math.min(most, countOf(this.#batch!) - this.#index)
    this.#gapAtFront += count
    this.#onLoss(count)
    this.#advance(count)
  }

  #advance(count: number): void {
    this.#size -= count
    this.#index += count
    if (this.#index < countOf(this.#batch!)) return
    this.#weight -= weightOf(this.#batch!)
    this.#nextBatch()
  }

  #nextBatch(): void {
    const next = this.#later.shift()
    this.#batch = next?.batch
    this.#decoded = undefined
    this.#index = 0
    this.#gapAtFront += next?.gap ?? this.#gapAtEnd
    if (next === undefined) this.#gapAtEnd = 0
  }
}
