import { areaLog } from '../../node/actor/log.ts'

interface Observer {
  next?(value: unknown): void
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
    return { subscribe: (observer: Observer) => subscribe(this, observer) }
  }
  // The symbol exists only if the program has loaded a polyfill.
  for (const key of ['@@observable', (Symbol as { observable?: symbol }).observable])
    if (key !== undefined) Object.defineProperty(prototype, key, { value })
}

function subscribe(items: Closable, observer: Observer): { unsubscribe(): void } {
  let isClosed = false
  const unsubscribe = (): void => {
    if (isClosed) return
    isClosed = true
    items.return().catch((error: unknown) => areaLog('rpc').warn('a stream failed after it was unsubscribed', error))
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
      if (!isClosed) observer.error?.(error)
    } finally {
      unsubscribe()
    }
  }
  void forward()
  return { unsubscribe }
}
