import { type CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, type ActorRef, Cancelled } from '../../node/errors/errors.ts'
import type { RunningCall } from '../streams/argument-pumps.ts'
import { atCallSite } from '../codec/call-site.ts'
import { isTooLarge } from '../codec/heap-budget.ts'
import { type FanOut, fanOut, type SubscribeOptions, type Subscription } from '../streams/fan-out.ts'
import type { Channel } from '../streams/channel.ts'
import { addObservableInterop } from '../streams/observable.ts'
import { cutError } from '../streams/stream-cut.ts'
import type { OpenedCall } from './open-call.ts'

/** A call's scope. `explain` maps a cancel caused by a signal or timeout to the error that the caller expects. */
export interface ExplainingScope extends CancelScope {
  explain(error: unknown): unknown
}

/**
 * The values of an `async function*` that runs in another actor.
 *
 * Leaving the loop early (`break`, `return()`, disposal) cancels the remote generator and waits for its `finally`
 * blocks, within a bound. The producer runs ahead of the consumer by one window at most.
 *
 * The window grows to what the consumer reads in a few round trips, and shrinks when the consumer slows down. Over a
 * unix socket it stays within 1,024 items and 1 MiB.
 *
 * Wrap it for other libraries with `Readable.from`, `ReadableStream.from`, `from` of RxJS or IxJS, or `pipe` of
 * it-pipe. Their own ways to stop, such as `destroy()`, `cancel()` and `take`, reach the producer even while it is
 * yielding nothing. The same holds for a topic's subscription and the results of `pool.map`.
 *
 * - RxJS has no backpressure, so it reads items as fast as they arrive. For its `retry`, or for several subscribers,
 *   write `defer(() => portal.run(fn))`, because each stream can be read only once.
 * - The stages of it-pipe and IxJS are generators, and JavaScript cannot leave a generator while it waits for an item.
 *   To stop a stage at such a moment, cancel the scope around it.
 */
export class RemoteStream<T> implements AsyncIterableIterator<T, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #opened: Promise<OpenedCall>
  readonly #producer: ActorRef
  readonly #explain: (error: unknown) => unknown
  #channel: Channel | undefined
  #stopping: Promise<void> | undefined
  #cancelled: Cancelled | undefined
  /** The cancel reason if the consumer left early, which is not a failure. */
  #left: Cancelled | undefined
  /** The same reason, if the consumer left through `return()`. */
  #returned: Cancelled | undefined
  #ended = false
  #shared: FanOut<T> | undefined

  /**
   * @param scope cancels the stream and maps its errors
   * @param onEnd called once, when the call has ended
   */
  constructor(opened: Promise<OpenedCall>, producer: ActorRef, scope: ExplainingScope, onEnd: () => void) {
    this.#opened = opened
    this.#producer = producer
    this.#explain = (error) => scope.explain(error)
    const unlink = scope.onCancel((reason) => {
      this.#cancelled = reason
      this.cancel(reason).catch(() => {})
    })
    void opened
      .then(({ call }) => call.outcome)
      .catch(() => {})
      .then(() => {
        unlink()
        onEnd()
      })
  }

  next(): Promise<IteratorResult<T, undefined>> {
    // Fast path: a queued item needs no extra promises. Nearly all items take this path.
    const item = this.#ended || this.#cancelled !== undefined ? undefined : this.#channel?.takeQueued()
    return item === undefined ? this.#nextLater() : Promise.resolve(item as IteratorResult<T, undefined>)
  }

  async #nextLater(): Promise<IteratorResult<T, undefined>> {
    try {
      return await this.#next()
    } catch (error) {
      throw atCallSite(this.#explain(error))
    }
  }

  async #next(): Promise<IteratorResult<T, undefined>> {
    if (this.#cancelled !== undefined) return await this.#throwAfterStop(this.#cancelled)
    if (this.#ended) return { done: true, value: undefined }
    const { call, channel } = await this.#opened
    this.#channel = channel
    let result: IteratorResult<unknown, undefined>
    try {
      const taken = channel.next()
      result = taken instanceof Promise ? await taken : taken
    } catch (error) {
      if (this.#cancelled !== undefined) return await this.#throwAfterStop(this.#cancelled)
      // Another reader called `return()`. Finish as a local generator would.
      if (this.#returned !== undefined && error === this.#returned) return { done: true, value: undefined }
      if (error instanceof Cancelled) return await this.#leave(error)
      return await this.#throwCut(call, error)
    }
    if (!result.done) return result as IteratorResult<T, undefined>
    this.#ended = true
    await call.outcome
    return result
  }

  /** Ends the stream when only its reader is cancelled, as an error thrown inside a local generator would. */
  async #leave(reason: Cancelled): Promise<never> {
    this.#left ??= reason
    return await this.#throwAfterStop(reason)
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    if (!this.#ended) {
      this.#left ??= new Cancelled('the consumer', 'it left the stream')
      this.#returned = this.#left
      await this.cancel(this.#left)
    }
    return { done: true, value: undefined }
  }

  /**
   * Adds a consumer that receives every item from now on. It uses a {@link fanOut} with the default buffer. The
   * producer is cancelled when the last subscriber leaves.
   *
   * @throws InvalidArgument if the last subscriber has already left
   * @example
   * ```ts
   * const stream = portal.run(count, 10)
   * const [sum, list] = [stream.subscribe(), stream.subscribe()]
   * ```
   */
  subscribe(options?: SubscribeOptions): Subscription<T> {
    // The fan-out must outlive the first subscriber's scope.
    this.#shared ??= outsideScopes(() => fanOut(this))
    return this.#shared.subscribe(options)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  /** Resolves when the remote generator and its `finally` blocks have ended. Rejects if the generator fails. */
  async finished(): Promise<void> {
    try {
      const { call } = await this.#opened
      await call.outcome
    } catch (error) {
      if (error !== this.#left) throw atCallSite(this.#explain(error))
    }
  }

  /** Cancels the producer and waits a bounded time for it to stop. Rejects if its clean-up throws. */
  async cancel(reason: Cancelled): Promise<void> {
    this.#ended = true
    this.#stopping ??= this.#stop(reason)
    await this.#stopping
  }

  async #stop(reason: Cancelled): Promise<void> {
    const opened = await this.#opened.catch(() => undefined)
    if (opened === undefined) return
    opened.call.cancel(reason)
    try {
      await opened.call.outcome
    } catch (error) {
      if (error !== reason && !(error instanceof ActorDied)) throw error
    } finally {
      opened.channel.abort(reason)
      // Nobody can read the queued items any more.
      opened.channel.close()
    }
  }

  async #throwAfterStop(reason: Cancelled): Promise<never> {
    await this.cancel(reason)
    throw reason
  }

  /** The outcome of the call, when there is one, explains a broken stream better than the stream can. */
  async #throwCut(call: RunningCall, cause: unknown): Promise<never> {
    this.#ended = true
    const cut = new Cancelled('the consumer', 'the stream was cut')
    call.cancel(cut, true)
    try {
      await call.outcome
    } catch (error) {
      if (error !== cut && !isTooLarge(cause)) throw error
    }
    throw isTooLarge(cause) ? cause : cutError(this.#producer, cause)
  }
}
