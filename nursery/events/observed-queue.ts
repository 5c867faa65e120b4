import { AsyncQueue } from '../../node/async/async-queue.ts'
import { sleep } from '../../node/scopes/timeouts.ts'
import { type Observed, sizeOf } from './observed.ts'

/**
 * The events or log lines that queue for one observer or parent. Beyond that, the oldest are dropped and counted.
 * @limit Internal, with MAX_OBSERVED_CHARACTERS
 */
export const MAX_OBSERVED_ITEMS = 2_000
export const MAX_OBSERVED_CHARACTERS = 512 * 1024
/** Limits of one batch, in items and in characters. @limit Internal, with MAX_BATCH_CHARACTERS */
export const OBSERVED_AT_ONCE = 256
export const MAX_BATCH_CHARACTERS = 64 * 1024
/** Minimum interval between an observer's batches. It bounds the cost of observing. @limit Internal */
export const BATCH_PACE_MS = 25

/** Creates a queue that never slows the observed actor: it drops the oldest items and counts them. */
export function lossyQueue<T>(charactersOf: (item: T) => number): AsyncQueue<T> {
  const limits = { maxItems: MAX_OBSERVED_ITEMS, maxSize: MAX_OBSERVED_CHARACTERS, sizeOf: charactersOf }
  return new AsyncQueue(limits, 'drop-oldest')
}

/** Items waiting to be sent to an observer or the parent. */
export class ObservedQueue {
  readonly #queue = lossyQueue<Observed>(sizeOf)
  readonly #onClose: () => void

  constructor(onClose: () => void = () => {}) {
    this.#onClose = onClose
  }

  get isEmpty(): boolean {
    return this.#queue.isEmpty
  }

  push(item: Observed): void {
    if ('missed' in item) this.#queue.lose(item.missed)
    else this.#queue.push(item)
  }

  /** Takes one batch, oldest first. A `missed` item comes first if any were dropped. */
  take(): Observed[] {
    const { missed, items } = this.#queue.take(OBSERVED_AT_ONCE, MAX_BATCH_CHARACTERS)
    return missed > 0 ? [{ missed }, ...items] : items
  }

  takeAll(): Observed[] {
    const all: Observed[] = []
    while (!this.isEmpty) all.push(...this.take())
    return all
  }

  /** Yields batches as items arrive. A cancel point. */
  async *batches(): AsyncGenerator<Observed[], never> {
    for (;;) {
      await this.#queue.wait()
      const until = performance.now() + BATCH_PACE_MS
      yield this.take()
      const rest = until - performance.now()
      if (rest > 0) await sleep(rest)
    }
  }

  close(): void {
    this.#onClose()
  }
}
