import { type CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { InvalidArgument } from '../errors/errors.ts'
import { Fifo } from './fifo.ts'

/** Sends, or reads, that may wait on one stream. @limit Streams */
export const MAX_WAITERS = 10_000

/** A bounded FIFO queue of waiters. A cancelled waiter is removed immediately. */
export class WaitQueue {
  readonly #maxWaiting: number
  readonly #overflowError: () => Error
  readonly #waiting = new Fifo<PromiseWithResolvers<void>>()

  /** @param overflowError creates the error to throw when `maxWaiting` callers already wait */
  constructor(maxWaiting: number, overflowError: () => Error) {
    this.#maxWaiting = maxWaiting
    this.#overflowError = overflowError
  }

  get length(): number {
    return this.#waiting.size
  }

  /**
   * Waits to be woken.
   *
   * @throws Cancelled if the scope is cancelled
   * @throws Error the overflow error if the queue is full
   */
  async wait(scope: CancelScope = currentScope()): Promise<void> {
    if (this.#waiting.size >= this.#maxWaiting) throw this.#overflowError()
    scope.throwIfCancelled()
    const turn = Promise.withResolvers<void>()
    this.#waiting.push(turn)
    const unlink = scope.onCancel((reason) => {
      this.#waiting.remove(turn)
      turn.reject(reason)
    })
    try {
      await turn.promise
    } finally {
      unlink()
    }
  }

  /** Wakes the longest waiters. */
  wake(count = 1): void {
    for (let i = 0; i < count; i++) this.#waiting.shift()?.resolve()
  }

  wakeAll(): void {
    for (const turn of this.#waiting.clear()) turn.resolve()
  }
}

/** Creates the queue for one stream's sends or reads. */
export function streamWaitQueue(): WaitQueue {
  return new WaitQueue(MAX_WAITERS, tooManyOnStream)
}

function tooManyOnStream(): Error {
  return new InvalidArgument(`more than ${MAX_WAITERS} sends or reads wait on one stream`)
}
