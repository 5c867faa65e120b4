import { isOwnFailure, logLostError } from '../../node/actor/lost-errors.ts'
import { type CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, type ActorRef, Cancelled } from '../../node/errors/errors.ts'
import type { RunningCall } from '../streams/argument-pumps.ts'
import { atCallSite } from '../codec/call-site.ts'
import { isTooLarge } from '../codec/heap-budget.ts'
import { type FanOut, fanOut, type SubscribeOptions, type Subscription } from '../streams/fan-out.ts'
import { warnOfJson } from '../streams/warn-of-json.ts'
import { addObservableInterop } from '../streams/observable.ts'
import { cutError } from '../streams/stream-cut.ts'
import { StreamUsage } from '../streams/stream-usage.ts'
import type { CallScope } from './call-scope.ts'
import type { OpenedCall } from './open-call.ts'

const DONE = { done: true, value: undefined } as const

/**
 * The values of an `async function*` that runs in another actor.
 *
 * Leaving the loop early (`break`, `return()`, disposal) cancels the remote generator and waits for its `finally`
 * blocks, for `graceMs` at most. The producer runs ahead of the consumer by one window at most.
 *
 * The nursery in which the stream was opened closes it, unless its body returns the stream or somebody is reading it.
 * An iterator that was taken with `[Symbol.asyncIterator]()` counts as a loop that is reading.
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

  readonly #opening: Promise<OpenedCall>
  readonly #producer: ActorRef
  readonly #scope: CallScope
  readonly #usage: StreamUsage
  #opened: OpenedCall | undefined
  #stopping: Promise<void> | undefined
  #cancelled: Cancelled | undefined
  /** The cancel reason if the consumer left early, which is not a failure. */
  #left: Cancelled | undefined
  /** The same reason, if the consumer left through `return()`. */
  #returned: Cancelled | undefined
  #ended = false
  /** Whether somebody gets the producer's error from {@link finished}. */
  #isFollowed = false
  #shared: FanOut<T> | undefined

  /**
   * @param scope cancels the stream and maps its errors
   * @param onEnd called once, when the call has ended
   */
  constructor(
    opening: Promise<OpenedCall>,
    functionId: string,
    producer: ActorRef,
    scope: CallScope,
    onEnd: () => void,
  ) {
    this.#opening = opening
    this.#producer = producer
    this.#scope = scope
    const what = `the stream of ${functionId} in ${producer.name}`
    this.#usage = new StreamUsage(this, what, scope, async () => await this.return())
    if (scope.isUsers) scope.opener.work?.add(this.#usage)
    const unlink = scope.onCancel((reason) => {
      this.cancel(reason).catch((error: unknown) => {
        if (this.#usage.waiting === 0 && !this.#isFollowed) this.#logFailure(error)
      })
    })
    void opening
      .then(({ call }) => call.outcome)
      .then(
        () => this.#usage.finish(),
        (error: unknown) => (scope.isUsers ? this.#usage.onFailure(error, scope.opener) : this.#usage.finish()),
      )
      .then(() => {
        unlink()
        onEnd()
      })
  }

  /**
   * Returns the next item. A cancel point. Cancelling the read leaves the stream open and loses no item, unless a loop
   * is making the read, or the scope that has opened the stream is cancelled too.
   *
   * @throws GreenroomError `STREAM_CLOSED` after a loop over the stream was cancelled, or its nursery has closed it
   * @example
   * ```ts
   * const stream = portal.run(count, 10)
   * const { cancelled, value } = await moveOnAfter(15_000, () => stream.next())
   * ```
   */
  next(): Promise<IteratorResult<T, undefined>> {
    // Fast path: a queued item needs no extra promises. Nearly all items take this path.
    const item = this.#ended ? undefined : this.#opened?.channel.takeQueued()
    return item === undefined ? this.#nextLater() : Promise.resolve(item as IteratorResult<T, undefined>)
  }

  async #nextLater(): Promise<IteratorResult<T, undefined>> {
    this.#usage.waiting += 1
    try {
      return await this.#next()
    } catch (error) {
      throw atCallSite(this.#scope.explain(error))
    } finally {
      this.#usage.waiting -= 1
    }
  }

  async #next(): Promise<IteratorResult<T, undefined>> {
    if (this.#cancelled !== undefined) return await this.#throwAfterStop(this.#cancelled)
    this.#usage.assertOpen()
    if (this.#ended) return DONE
    const reader = currentScope()
    try {
      this.#opened ??= await untilCancelled(reader, this.#opening)
      const taken = this.#opened.channel.next()
      const result = taken instanceof Promise ? await taken : taken
      if (!result.done) return result as IteratorResult<T, undefined>
      await untilCancelled(reader, Promise.allSettled([this.#opened.call.outcome]))
    } catch (error) {
      return await this.#onReadError(error, reader)
    }
    return await this.#finish(this.#opened.call)
  }

  /** The items have ended. The call's outcome says whether they were all. */
  async #finish(call: RunningCall): Promise<IteratorResult<T, undefined>> {
    if (this.#cancelled !== undefined) return await this.#throwAfterStop(this.#cancelled)
    if (this.#returned !== undefined) return DONE
    this.#ended = true
    this.#usage.finish()
    await call.outcome
    return DONE
  }

  async #onReadError(error: unknown, reader: CancelScope): Promise<IteratorResult<T, undefined>> {
    if (this.#cancelled !== undefined) return await this.#throwAfterStop(this.#cancelled)
    // Another reader called `return()`. Finish as a local generator would.
    if (this.#returned !== undefined && error === this.#returned) return DONE
    if (error instanceof Cancelled) {
      if (error !== reader.reason || this.#usage.isLoop) return await this.#leave(error)
      // A loop that catches the cancel must not starve the event loop.
      await reader.finalCheckpoint()
    }
    this.#usage.finish()
    if (this.#opened === undefined) throw error
    return await this.#throwCut(this.#opened.call, error)
  }

  /** Closes the stream of a cancelled loop. */
  async #leave(reason: Cancelled): Promise<never> {
    this.#left ??= reason
    this.#usage.onLoopCancelled(reason)
    return await this.#throwAfterStop(reason)
  }

  /** Cancels the producer and waits a bounded time for it to stop. Rejects if it has failed, or its clean-up throws. */
  async return(): Promise<IteratorResult<T, undefined>> {
    if (this.#ended) {
      // The code that has stopped the stream reports the error.
      await this.#stopping?.catch(() => {})
      return DONE
    }
    this.#usage.onReturn()
    this.#left ??= new Cancelled('the consumer', 'it left the stream')
    this.#returned = this.#left
    try {
      await this.#stopOnce(this.#left)
    } catch (error) {
      // JavaScript drops this error if the body of the loop has thrown.
      if (this.#usage.isLoop) this.#logFailure(error)
      throw error
    }
    return DONE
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

  /** Logs a warning, because the JSON of a stream has none of its items. */
  toJSON(): unknown {
    warnOfJson()
    return this
  }

  [Symbol.asyncIterator](): this {
    this.#usage.isLoop = true
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  /** Resolves when the remote generator and its `finally` blocks have ended. Rejects if the generator fails. */
  async finished(): Promise<void> {
    this.#isFollowed = true
    this.#usage.waiting += 1
    try {
      const { call } = await this.#opening
      await call.outcome
    } catch (error) {
      if (error !== this.#left) throw atCallSite(this.#scope.explain(error))
    } finally {
      this.#usage.waiting -= 1
      this.#usage.finish()
    }
  }

  /**
   * Cancels the producer and waits a bounded time for it to stop. Later reads throw the reason. Rejects if the
   * producer's clean-up throws.
   */
  async cancel(reason: Cancelled): Promise<void> {
    if (!this.#ended) this.#cancelled = reason
    await this.#stopOnce(reason)
  }

  async #stopOnce(reason: Cancelled): Promise<void> {
    this.#ended = true
    this.#usage.isEnding = true
    this.#stopping ??= this.#stop(reason).finally(() => this.#usage.finish())
    await this.#stopping
  }

  #logFailure(error: unknown): void {
    if (this.#scope.isUsers && isOwnFailure(error))
      logLostError(`${this.#usage.what} has failed while it was closed`, error, this.#scope.opener)
  }

  async #stop(reason: Cancelled): Promise<void> {
    const opened = await this.#opening.catch(() => undefined)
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
    await this.#stopOnce(reason)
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
