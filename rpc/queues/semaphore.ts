import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { TurnLine } from './wait-queue.ts'

/** A FIFO counting semaphore. */
export class Places {
  readonly #line: TurnLine
  #free: number

  /** @param overflowError creates the error to throw when `maxWaiting` callers already wait */
  constructor(free: number, maxWaiting: number, refusal: () => Error) {
    this.#free = free
    this.#line = new TurnLine(maxWaiting, refusal)
  }

  /** Takes a permit. Returns a promise only if it must wait, which is a cancel point and fails on overflow. */
  take(scope: CancelScope): Promise<void> | undefined {
    if (this.#free === 0) return this.#line.wait(scope)
    this.#free -= 1
    return undefined
  }

  /** Hands the permit straight to the longest waiter, so that no caller overtakes. */
  give(): void {
    if (this.#line.length === 0) this.#free += 1
    else this.#line.wake()
  }

  /** Wakes all waiters, so that they notice that the guarded resource is gone. */
  admitAll(): void {
    this.#line.wakeAll()
  }
}
