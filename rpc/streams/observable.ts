import { logLostError } from '../../node/actor/lost-errors.ts'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'

/** Takes the items of a stream, and then its error or its end. Without `error`, a failure is logged. */
export type StreamObserver<T> = ((item: T) => void) | Observer<T>

interface Observer<T> {
  next(item: T): void
  error?(error: unknown): void
  complete?(): void
}

type Closable = Required<Pick<AsyncIterator<unknown>, 'next' | 'return'>>

/**
 * Adds the method through which RxJS and similar libraries subscribe to foreign observables. Without it RxJS uses `for
 * await`, and notices an unsubscribe only at the next item, which a quiet producer may never send.
 */
export function addObservableInterop(prototype: Closable): void {
  function value(this: Closable): object {
    return { subscribe: (observer: StreamObserver<unknown>) => observe(this, observer) }
  }
  // The symbol exists only if the program has loaded a polyfill.
  for (const key of ['@@observable', (Symbol as { observable?: symbol }).observable])
    if (key !== undefined) Object.defineProperty(prototype, key, { value })
}

export function isObserver(value: unknown): value is StreamObserver<never> {
  return typeof value === 'function' || ['next', 'error', 'complete'].some((name) => name in Object(value))
}

/** Pushes the items to an observer, until it unsubscribes. */
export function observe(items: Closable, given: StreamObserver<never>): { unsubscribe(): void } {
  const observer = (typeof given === 'function' ? { next: given } : given) as Partial<Observer<unknown>>
  let isClosed = false
  const unsubscribe = (): void => {
    if (isClosed) return
    isClosed = true
    items.return().catch((error: unknown) => logLostError('a stream failed after it was unsubscribed', error))
  }
  const forward = async (): Promise<void> => {
    try {
      while (!isClosed) {
        const { done, value } = await items.next()
        if (isClosed) return
        if (done === true) return observer.complete?.()
        observer.next?.(value)
      }
    } catch (error) {
      if (isClosed) return
      if (observer.error !== undefined) observer.error(error)
      else if (!isAnyCancellationError(error))
        logLostError('a stream or its observer has failed, and that has no error()', error)
    } finally {
      unsubscribe()
    }
  }
  void forward()
  return { unsubscribe }
}
