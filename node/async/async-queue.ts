import { type CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { Condition } from './condition.ts'
import { Ring, type RingLimits } from './ring.ts'
import { waitAtMost } from './wait-at-most.ts'

/** A full queue either drops its oldest items and counts them, or fails with the error that the function creates. */
type Overflow = 'drop-oldest' | (() => Error)

/** A bounded queue between a producer that cannot wait and a consumer that can. */
export class AsyncQueue<T> {
  readonly #items: Ring<T>
  readonly #overflow: Overflow
  readonly #changed = new Condition()
  #missed = 0
  #hasEnded = false
  #failure: { readonly error: unknown } | undefined

  constructor(limits: RingLimits<T>, overflow: Overflow) {
    this.#items = new Ring(limits)
    this.#overflow = overflow
  }

  /** Whether there is neither an item nor a loss to take. */
  get isEmpty(): boolean {
    return this.#items.length === 0 && this.#missed === 0
  }

  /** Does nothing once the queue has ended or failed. */
  push(item: T): void {
    if (this.#hasEnded) return
    if (this.#overflow !== 'drop-oldest' && !this.#items.hasRoomFor(item)) return this.fail(this.#overflow())
    this.#missed += this.#items.push(item)
    this.#changed.notify()
  }

  /** Counts items that were dropped upstream. */
  lose(count: number): void {
    this.#missed += count
    this.#changed.notify()
  }

  end(): void {
    this.#hasEnded = true
    this.#changed.notify()
  }

  /** Ends the queue with an error, unless it has ended before. */
  fail(error: unknown): void {
    if (!this.#hasEnded) this.#failure = { error }
    this.end()
  }

  /** Removes and returns the oldest items, like {@link Ring.take}, with the number dropped before them. */
  take(maxItems?: number, maxSize?: number): { readonly missed: number; readonly items: T[] } {
    const missed = this.#missed
    this.#missed = 0
    return { missed, items: this.#items.take(maxItems, maxSize) }
  }

  /**
   * Waits until there is something to take. Returns false if the queue has ended and is empty.
   *
   * @throws the queue's error, once it is empty
   * @throws Cancelled if it has to wait and one of the scopes is cancelled
   */
  async wait(scopes: readonly CancelScope[] = [currentScope()]): Promise<boolean> {
    const isReady = (): boolean => !this.isEmpty || this.#hasEnded
    if (!isReady()) await waitAtMost(Infinity, this.#changed.until(isReady), { scopes })
    if (this.isEmpty) this.throwIfFailed()
    return !this.isEmpty
  }

  /** For a consumer that has no use for the items before an error. */
  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }
}
