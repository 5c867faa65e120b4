import { isOwnFailure, logLostError } from '../../node/actor/lost-errors.ts'
import { MAX_WAITERS } from '../../node/async/wait-queue.ts'
import { Cancelled, DeadlineExceeded, InvalidArgument } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { atCallSite } from '../codec/call-site.ts'
import { addObservableInterop } from './observable.ts'
import { closedError, StreamUsage } from './stream-usage.ts'

export type Next<T> = IteratorResult<T, undefined>

export const DONE = { done: true, value: undefined } as const

export interface ReaderOptions {
  /** As in `the stream of words#spell in worker`. */
  readonly what: string
  /** Describes a read in the error of a cancel. */
  readonly doing?: string
  /** The block that owns the stream. A read that is cancelled together with it closes the stream. */
  readonly scope: CancelScope
  /** Whether the source is the library's own, so that the errors of its clean-up are not logged. */
  readonly isInternal?: boolean
  /** Whether later reads throw this failure again. They always do so after a cancel or a timeout. */
  readonly repeats?: (failure: unknown) => boolean
}

/** A pending `next()`. */
interface Read<T> {
  readonly scope: CancelScope
  /** It gets `undefined` if it is cancelled, or the stream is closed. */
  settle(result: Next<T> | Promise<never> | undefined): void
}

/**
 * The reading side of every stream. It decides what a cancel, a failure and a `return()` mean. A subclass supplies the
 * items, and stops its source.
 *
 * A cancelled read leaves a stream open, but a cancelled loop must close it, because `for await` does not call
 * `return()` when a read throws. Only a loop asks for the iterator, which tells the two apart.
 *
 * It is no generator, because that ends at a cancel as if it were complete, and cannot be left during a read.
 */
export abstract class StreamReader<T> implements AsyncIterableIterator<T, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #options: ReaderOptions
  readonly #usage: StreamUsage
  readonly #reads: Read<T>[] = []
  #isPulling = false
  /** The outcome of a pull, until a read takes it. */
  #pulled: { readonly result: Next<T> } | { readonly error: unknown } | undefined
  /** Whether the end has reached a read, or the source is being stopped. */
  #isOver = false
  #stopping: Promise<void> | undefined
  /** The same promise, while its error is due to a read, because nobody has called `return()`. */
  #aborting: Promise<void> | undefined
  /** The cancel reason if the consumer left early, which is not a failure. */
  #left: Cancelled | undefined
  #isFollowed = false

  constructor(options: ReaderOptions) {
    this.#options = options
    this.#usage = new StreamUsage(this, options.what, options.scope, async () => await this.#leave(false))
  }

  /** Returns the next result if it is ready. An error goes to one read, and the stream stays open. */
  protected takeReady(): Next<T> | undefined {
    return undefined
  }

  /**
   * Asks for a result, in the scope of the oldest read. A cancel of that scope must lose no item. A rejection with any
   * other error ends the stream. Without a promise, the source calls {@link wake} when a result is ready.
   */
  protected abstract pull(): Promise<Next<T>> | undefined

  /** Called when no read waits any more. */
  protected onIdle(): void {}

  /** Cancels the source and waits for its clean-up. It is called once at most. */
  protected async stopSource(_reason: Cancelled, _isReturn: boolean): Promise<void> {}

  /** Returns what a read throws for an error, or a promise of that. */
  protected explain(error: unknown): unknown {
    return error
  }

  /**
   * Returns the next item. A cancel point. Cancelling the read leaves the stream open and loses no item, unless a loop
   * is making the read, or the scope that has opened the stream is cancelled too.
   *
   * @throws the producer's error, once; a cancel of the stream, its timeout and its signal's reason, at each read
   * @throws GreenroomError `STREAM_CLOSED` after a loop over the stream was cancelled, or its nursery has closed it
   * @example
   * ```ts
   * const stream = portal.run(count, 10)
   * const { cancelled, value } = await moveOnAfter(15_000, () => stream.next())
   * ```
   */
  next(): Promise<IteratorResult<T, undefined>> {
    const reader = currentScope()
    this.#usage.reads += 1
    try {
      // A queued item needs no further promise. Nearly all items take this path.
      const result = reader.cancelled || this.isAwaited ? undefined : this.#take()
      return result === undefined ? this.#readLater(reader) : Promise.resolve(result)
    } catch (error) {
      return this.#throw(error)
    }
  }

  /** Cancels the producer and waits a bounded time for it to stop. Rejects if it has failed, or its clean-up throws. */
  async return(): Promise<IteratorResult<T, undefined>> {
    const { reason } = currentScope()
    // A loop whose body was cancelled has not read to the end.
    if (!this.#isOver && this.#usage.isLoop && reason !== undefined) this.#usage.failReads(this.#loopError(reason))
    try {
      await this.#leave(true)
    } catch (error) {
      // JavaScript drops this error if the body of the loop has thrown.
      if (this.#usage.isLoop) this.#logFailure(error)
      throw error
    }
    return DONE
  }

  [Symbol.asyncIterator](): this {
    this.#usage.isLoop = true
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  protected get usage(): StreamUsage {
    return this.#usage
  }

  /** Whether a `next()` is pending. */
  protected get isAwaited(): boolean {
    return this.#reads.length > 0
  }

  /** Takes a ready result of a stream that is the source of another. */
  protected static takeFrom<T>(source: StreamReader<T>): Next<T> | undefined {
    return source.#isOver || source.#isPulling || source.#pulled !== undefined ? undefined : source.takeReady()
  }

  /** Hands the ready results to the pending reads in their order, and asks for more. */
  protected wake(): void {
    while (this.isAwaited) {
      try {
        const result = this.#take()
        if (result === undefined && !this.#isOver) return this.#ask()
        this.#reads.shift()?.settle(result)
      } catch (error) {
        this.#reads.shift()?.settle(Promise.reject(error))
      }
    }
    this.onIdle()
  }

  /** Closes the stream from outside. Reads wait for the source's clean-up, and then throw the error. */
  protected abort(error: unknown): void {
    if (this.#isOver) return
    this.closeAs(error).catch((failure: unknown) => {
      if (this.#usage.waiting === 0 && !this.#isFollowed) this.#logFailure(failure)
    })
  }

  /** Like {@link abort}, but waits for the clean-up, and rejects with its error. */
  protected async closeAs(error: unknown): Promise<void> {
    const reason = error instanceof Cancelled ? error : leftReason()
    if (this.#isOver) return await this.#stop(reason, false)
    this.#usage.failReads(error)
    this.#aborting = this.#stop(reason, false)
    await this.#aborting
  }

  /** Waits for the producer's outcome. Its failure then counts as seen. */
  protected async follow(outcome: Promise<unknown>): Promise<void> {
    this.#isFollowed = true
    try {
      await this.#usage.during(outcome)
    } catch (error) {
      if (error !== this.#left) await this.#throw(error)
    } finally {
      this.#usage.finish()
    }
  }

  #take(): Next<T> | undefined {
    if (this.#isOver || this.#isPulling) return undefined
    const pulled = this.#pulled
    if (pulled === undefined) return this.takeReady()
    this.#pulled = undefined
    if ('result' in pulled && pulled.result.done !== true) return pulled.result
    this.#isOver = true
    this.#usage.finish()
    if ('result' in pulled) return pulled.result
    const { error } = pulled
    const isCut = error instanceof Cancelled || error instanceof DeadlineExceeded
    if (isCut || this.#options.repeats?.(error) === true) this.#usage.failReads(error)
    throw error
  }

  #ask(): void {
    if (this.#isPulling) return
    const { scope } = this.#reads[0]!
    const pulling = scope.run(() => this.pull())
    this.#isPulling = pulling !== undefined
    pulling?.then(
      (result) => this.#onPulled({ result }),
      (error: unknown) => this.#onPulled(scope.cancelled && error === scope.reason ? undefined : { error }),
    )
  }

  #onPulled(pulled: { readonly result: Next<T> } | { readonly error: unknown } | undefined): void {
    this.#isPulling = false
    if (!this.#isOver) this.#pulled = pulled
    this.wake()
  }

  async #readLater(reader: CancelScope): Promise<Next<T>> {
    const wasCancelled = reader.cancelled
    this.#usage.waiting += 1
    try {
      const result = wasCancelled || this.#isOver ? undefined : await this.#waitForResult(reader)
      if (result !== undefined) return result
      if (reader.reason !== undefined) this.#onReadCancelled(reader.reason)
      await this.#untilStopped()
      if (wasCancelled) await reader.checkpoint()
      reader.throwIfCancelled()
      this.#usage.assertOpen()
      return DONE
    } catch (error) {
      return await this.#throw(error)
    } finally {
      this.#usage.waiting -= 1
    }
  }

  #waitForResult(scope: CancelScope): Promise<Next<T> | undefined> {
    if (this.#reads.length >= MAX_WAITERS)
      throw new InvalidArgument(`more than ${MAX_WAITERS} reads wait on ${this.#usage.what}`)
    const { promise, resolve } = Promise.withResolvers<Next<T> | undefined>()
    const unlink = scope.onCancel(() => {
      this.#reads.splice(this.#reads.indexOf(read), 1)
      resolve(undefined)
      if (!this.isAwaited) this.onIdle()
    })
    const read: Read<T> = {
      scope,
      settle(result) {
        unlink()
        resolve(result)
      },
    }
    this.#reads.push(read)
    this.#ask()
    return promise
  }

  #onReadCancelled(reason: Cancelled): void {
    const { isLoop, scope } = this.#usage
    if (this.#isOver || !(isLoop || scope.cancelled)) return
    this.#usage.failReads(this.#loopError(reason))
    if (!scope.cancelled) this.#left = reason
    this.abort(reason)
  }

  #loopError(reason: Cancelled): Error {
    const cure = 'to put a time limit on one read, call next() on the stream itself'
    const why = `a loop over it was cancelled (${reason.why}): ${cure}`
    return this.#usage.scope.reason ?? closedError(this.#usage.what, why, { cause: reason })
  }

  async #leave(isReturn: boolean): Promise<void> {
    // The code that has stopped the stream reports the error.
    if (this.#isOver) return await this.#stopping?.catch(() => {})
    this.#left = leftReason()
    await this.#stop(this.#left, isReturn)
  }

  #stop(reason: Cancelled, isReturn: boolean): Promise<void> {
    this.#isOver = true
    this.#pulled = undefined
    this.#usage.isEnding = true
    this.wake()
    this.#stopping ??= this.stopSource(reason, isReturn).finally(() => this.#usage.finish())
    return this.#stopping
  }

  async #untilStopped(): Promise<void> {
    const aborting = this.#aborting
    this.#aborting = undefined
    // Otherwise an earlier read, or the caller of `return()`, gets that error.
    await (aborting ?? this.#stopping?.catch(() => {}))
  }

  async #throw(error: unknown): Promise<never> {
    if (this.#options.doing !== undefined) noteInterrupted(error, this.#options.doing)
    throw atCallSite(await this.explain(error))
  }

  #logFailure(error: unknown): void {
    if (this.#options.isInternal !== true && isOwnFailure(error))
      logLostError(`${this.#usage.what} has failed while it was closed`, error, this.#usage.scope)
  }
}

function leftReason(): Cancelled {
  return new Cancelled('the consumer', 'it left the stream')
}
