import { isOwnFailure, logLostError } from '../../node/actor/lost-errors.ts'
import { Cancelled, DeadlineExceeded, GreenroomError } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { type FanOut, fanOut, type SubscribeOptions, type Subscription } from '../streams/fan-out.ts'
import { warnOfJson } from '../streams/warn-of-json.ts'
import { addObservableInterop } from '../streams/observable.ts'
import { StreamUsage } from '../streams/stream-usage.ts'
import { wasRefused } from './refusals.ts'
import type { RemoteStream } from './remote-stream.ts'

/** Hands the stream of one attempt to the reader. Settles when its producer has ended. */
export type StreamAttempt<T> = (stream: RemoteStream<T>) => Promise<void>

/** A call that still has to choose its actor. It makes another attempt only if the last one did not start. */
interface DeferredCall {
  /** Settles after the last attempt. */
  readonly outcome: Promise<unknown>
  cancel(reason: Cancelled): void
}

interface Attempt<T> {
  readonly stream: RemoteStream<T>
  /** Resolves with `undefined` when the call has ended. */
  readonly next: Promise<Attempt<T> | undefined>
  failure?: { readonly error: unknown }
}

const DONE = { done: true, value: undefined } as const

/** The values of an `async function*` whose actor is chosen later, by a pool or a service. */
export class DeferredStream<T> implements AsyncIterableIterator<T, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #call: DeferredCall
  readonly #usage: StreamUsage
  #upcoming = Promise.withResolvers<Attempt<T> | undefined>()
  /** The attempt to read next. */
  #attempt = this.#upcoming.promise
  /** That attempt, once it has begun. */
  #current: Attempt<T> | undefined
  /** The attempt that was read last. */
  #previous: Attempt<T> | undefined
  #latest: RemoteStream<T> | undefined
  /** The cancel reason if the consumer left early, which is not a failure. */
  #left: Cancelled | undefined
  #isDone = false
  #shared: FanOut<T> | undefined

  /** @param what names the stream in errors and warnings */
  constructor(what: string, start: (attempt: StreamAttempt<T>) => DeferredCall) {
    const scope = currentScope()
    this.#usage = new StreamUsage(this, what, scope, async () => await this.return())
    this.#call = start(async (stream) => await this.#follow(stream))
    scope.work?.add(this.#usage)
    const ended = this.#call.outcome.then(
      () => this.#usage.finish(),
      (error: unknown) => this.#usage.onFailure(error),
    )
    void ended.then(() => this.#upcoming.resolve(undefined))
  }

  /** Returns the next item. A cancel point, with the rules of `RemoteStream.next`. */
  async next(): Promise<IteratorResult<T, undefined>> {
    this.#usage.assertOpen()
    if (this.#isDone) return DONE
    const reader = currentScope()
    const { isLoop } = this.#usage
    const unlink = isLoop ? reader.onCancel((reason) => this.#leaveLoop(reason)) : undefined
    this.#usage.waiting += 1
    try {
      return await this.#read(isLoop ? undefined : reader)
    } catch (error) {
      if (!isLoop && reader.cancelled && error === reader.reason) await reader.finalCheckpoint()
      return this.#isDone ? DONE : await this.#fail(error)
    } finally {
      this.#usage.waiting -= 1
      unlink?.()
    }
  }

  /** Cancels the producer and waits a bounded time for it to stop. Rejects if its clean-up throws. */
  async return(): Promise<IteratorResult<T, undefined>> {
    const wasDone = this.#isDone
    this.#isDone = true
    if (!wasDone) this.#usage.onReturn()
    this.#leave(new Cancelled('the consumer', 'it left the stream'))
    // The producer's own stream has the error of its clean-up.
    await this.#call.outcome.catch(() => {})
    this.#usage.finish()
    if (wasDone) return DONE
    await this.#latest?.cancel(this.#left!).catch((error: unknown) => {
      if (wasRefused(error)) return
      // JavaScript drops this error if the body of the loop has thrown.
      if (this.#usage.isLoop && isOwnFailure(error))
        logLostError(`${this.#usage.what} has failed while it was closed`, error)
      throw error
    })
    return DONE
  }

  /** Resolves when the remote generator and its `finally` blocks have ended. Rejects if the generator fails. */
  async finished(): Promise<void> {
    this.#usage.waiting += 1
    try {
      await this.#call.outcome
    } catch (error) {
      if (error !== this.#left) throw error
    } finally {
      this.#usage.waiting -= 1
      this.#usage.finish()
    }
  }

  /** Adds a consumer that receives every item from now on. The producer is cancelled when the last one leaves. */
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

  async #follow(stream: RemoteStream<T>): Promise<void> {
    const { resolve } = this.#upcoming
    this.#upcoming = Promise.withResolvers()
    this.#latest = stream
    resolve({ stream, next: this.#upcoming.promise })
    try {
      await stream.finished()
    } catch (error) {
      // An actor that refuses the call may never end its data stream.
      if (wasRefused(error)) await stream.return().catch(() => {})
      throw error
    }
    // A cancel that crossed the producer's end has still dropped unread items. The call must fail to explain that.
    currentScope().throwIfCancelled()
  }

  /** @param reader its cancel ends only this read */
  async #read(reader: CancelScope | undefined): Promise<IteratorResult<T, undefined>> {
    for (;;) {
      const attempt =
        this.#current ?? (await (reader === undefined ? this.#attempt : untilCancelled(reader, this.#attempt)))
      if (attempt === undefined) break
      this.#current = attempt
      try {
        const step = await attempt.stream.next()
        if (step.done !== true) return step
      } catch (error) {
        if (reader?.cancelled === true && error === reader.reason) throw error
        attempt.failure ??= { error }
      }
      this.#previous = attempt
      this.#current = undefined
      this.#attempt = attempt.next
    }
    if (this.#previous?.failure !== undefined) throw this.#previous.failure.error
    await this.#call.outcome
    return DONE
  }

  #leaveLoop(reason: Cancelled): void {
    this.#usage.onLoopCancelled(reason)
    this.#leave(reason)
  }

  #leave(reason: Cancelled): void {
    this.#usage.isEnding = true
    this.#left ??= reason
    this.#call.cancel(this.#left)
  }

  /** The call's error explains a death, a timeout or a signal. A cancel says less than the stream that it has cut. */
  async #fail(ofStream: unknown): Promise<never> {
    this.#isDone = true
    const error = await this.#call.outcome.then(
      () => ofStream,
      (ofCall: unknown) => (ofStream instanceof Cancelled || !(ofCall instanceof Cancelled) ? ofCall : ofStream),
    )
    this.#usage.finish()
    // A failure is thrown once, as by a generator. A cancel, a timeout and a signal's reason stay.
    const isFailure =
      error instanceof GreenroomError && !(error instanceof Cancelled || error instanceof DeadlineExceeded)
    if (!isFailure) this.#usage.failReads(error)
    throw error
  }
}
