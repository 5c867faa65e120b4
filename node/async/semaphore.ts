import type { CancelScope } from '../scopes/cancel-scope.ts'
import { WaitQueue } from './wait-queue.ts'

/** A FIFO counting semaphore. */
export class Semaphore {
  readonly #waiters: WaitQueue
  #free: number

  /** @param overflowError creates the error to throw when `maxWaiting` callers already wait */
  constructor(free: number, maxWaiting: number, overflowError: () => Error) {
    this.#free = free
    this.#waiters = new WaitQueue(maxWaiting, overflowError)
  }

  /** Takes a permit. Returns a promise only if it must wait, which is a cancel point and fails on overflow. */
  acquire(scope: CancelScope): Promise<void> | undefined {
    if (this.#free === 0) return this.#waiters.wait(scope)
    this.#free -= 1
    return undefined
  }

  /** Hands the permit straight to the longest waiter, so that no caller overtakes. */
  release(): void {
    if (this.#waiters.length === 0) this.#free += 1
    else this.#waiters.wake()
  }

  /** Wakes all waiters, so that they notice that the guarded resource is gone. */
  wakeAll(): void {
    this.#waiters.wakeAll()
  }
}
