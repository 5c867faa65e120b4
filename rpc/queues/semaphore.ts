import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { TurnLine } from './wait-queue.ts'

/** A FIFO counting semaphore. */
export class Places {
  readonly #waiters: TurnLine
  #free: number

  /** @param overflowError creates the error to throw when `maxWaiting` callers already wait */
  constructor(free: number, maxWaiting: number, overflowError: () => Error) {
    this.#free = free
    this.#waiters = new TurnLine(maxWaiting, overflowError)
  }

  /** Takes a permit. Returns a promise only if it must wait, which is a cancel point and fails on overflow. */
  take(scope: CancelScope): Promise<void> | undefined {
    if (this.#free === 0) return this.#waiters.wait(scope)
    this.#free -= 1
    return undefined
  }

  /** Hands the permit straight to the longest waiter, so that no caller overtakes. */
  give(): void {
    if (this.#waiters.length === 0) this.#free += 1
    else this.#waiters.wake()
  }

  /** Wakes all waiters, so that they notice that the guarded resource is gone. */
  admitAll(): void {
    this.#waiters.wakeAll()
  }
}
