import { areaLog } from '../../node/actor/log.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { Cancelled, InvalidArgument } from '../../node/errors/errors.ts'
import { MAX_WAITERS } from '../../node/async/wait-queue.ts'
import { addObservableInterop } from './observable.ts'
import { closedError } from './stream-usage.ts'

/** A subscription of `share` or a topic closes if it is not read this long after an error. @limit Internal */
const ABANDONED_SUBSCRIPTION_MS = 60_000

/** The part of a fan-out or topic that a subscriber uses. */
export interface Feed<T> {
  /** Returns the next result, if available. @throws Lagged, or the source's error */
  take(): IteratorResult<T, undefined> | undefined
  /** Asks to be woken when a result is available. */
  wait(): void
  unwait(): void
  leave(): Promise<void>
}

/** One consumer of a fan-out or topic. Not a generator, because it must continue after throwing `Lagged`. */
export class Subscriber<T> implements AsyncIterableIterator<T, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #feed: Feed<T>
  readonly #reads: PromiseWithResolvers<IteratorResult<T, undefined>>[] = []
  /** Index of the next item. */
  at: number
  /** Whether the source waits for this subscriber. */
  readonly holdsUp: boolean
  readonly #unlinks: (() => void)[] = []
  #left = false
  #isLoop = false
  /** Set when the subscription was closed from outside. */
  #closed: { readonly error: Error; readonly done?: Promise<unknown> } | undefined
  #abandoned: NodeJS.Timeout | undefined

  constructor(feed: Feed<T>, at: number, holdsUp: boolean) {
    this.#feed = feed
    this.at = at
    this.holdsUp = holdsUp
  }

  /**
   * Closes the subscription when the scope is cancelled, or when it is not read again after an error. `for await` does
   * not close an iterator that throws, so a source that outlives its subscribers would keep it for ever.
   */
  closeWith(scope: CancelScope): void {
    this.#unlinks.push(scope.onCancel((reason) => this.fail(reason)))
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    const scope = currentScope()
    if (scope.cancelled) await scope.checkpoint()
    if (this.#closed !== undefined) throw this.#closed.error
    if (this.#left) return { done: true, value: undefined }
    if (this.#reads.length === 0) {
      const result = this.#take()
      if (result !== undefined) return result
    }
    if (this.#reads.length >= MAX_WAITERS)
      throw new InvalidArgument(`more than ${MAX_WAITERS} reads wait on one subscription`)
    const read = Promise.withResolvers<IteratorResult<T, undefined>>()
    this.#reads.push(read)
    this.#feed.wait()
    const unlink = scope.onCancel((reason) => {
      const place = this.#reads.indexOf(read)
      if (place !== -1) this.#reads.splice(place, 1)
      if (this.#reads.length === 0) this.#feed.unwait()
      noteInterrupted(reason, 'reading a subscription')
      read.reject(reason)
    })
    try {
      return await read.promise
    } finally {
      unlink()
    }
  }

  /** Settles as many pending reads as possible. */
  wake(): void {
    while (this.#reads.length > 0) {
      try {
        const result = this.#take()
        if (result === undefined) return
        this.#reads.shift()?.resolve(result)
      } catch (error) {
        this.#reads.shift()?.reject(error)
      }
    }
    this.#feed.unwait()
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    if (this.#left) {
      await this.#closed?.done
      return { done: true, value: undefined }
    }
    const { reason } = currentScope()
    // A loop whose body was cancelled has not read to the end.
    if (this.#isLoop && reason !== undefined)
      this.#closed ??= { error: closedError('this subscription', `a loop over it was cancelled (${reason.why})`) }
    this.#left = true
    this.#detach()
    this.#feed.unwait()
    for (const read of this.#reads.splice(0)) read.resolve({ done: true, value: undefined })
    await this.#feed.leave()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    this.#isLoop = true
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #take(): IteratorResult<T, undefined> | undefined {
    if (this.#abandoned !== undefined) clearTimeout(this.#abandoned)
    this.#abandoned = undefined
    try {
      const result = this.#feed.take()
      if (result?.done === true) this.#detach()
      return result
    } catch (error) {
      // A source that was cancelled is not complete.
      if (error instanceof Cancelled) this.#closed ??= { error }
      const why = 'this subscription has ended, because it was not read after its last error: subscribe again'
      if (this.#unlinks.length > 0)
        this.#abandoned = setTimeout(() => this.fail(new InvalidArgument(why)), ABANDONED_SUBSCRIPTION_MS).unref()
      throw error
    }
  }

  /** Closes the subscription, and rejects all further reads. */
  fail(error: Error): void {
    for (const read of this.#reads.splice(0)) read.reject(error)
    const done = this.return().catch((cause: unknown) => areaLog('rpc').warn('a shared stream failed to close', cause))
    this.#closed = { error, done }
  }

  #detach(): void {
    clearTimeout(this.#abandoned)
    for (const unlink of this.#unlinks.splice(0)) unlink()
  }
}
