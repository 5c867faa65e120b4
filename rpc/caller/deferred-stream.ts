import { Cancelled } from '../../node/errors/errors.ts'
import { currentScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { type FanOut, fanOut, type SubscribeOptions, type Subscription } from '../streams/fan-out.ts'
import { addObservableInterop } from '../streams/observable.ts'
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
}

const DONE = { done: true, value: undefined } as const

/** The values of an `async function*` whose actor is chosen later, by a pool or a service. */
export class DeferredStream<T> implements AsyncIterableIterator<T, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #call: DeferredCall
  #upcoming = Promise.withResolvers<Attempt<T> | undefined>()
  /** The attempt that is read. */
  #attempt = this.#upcoming.promise
  #latest: RemoteStream<T> | undefined
  /** The cancel reason if the consumer left early, which is not a failure. */
  #left: Cancelled | undefined
  #isDone = false
  #shared: FanOut<T> | undefined

  constructor(start: (attempt: StreamAttempt<T>) => DeferredCall) {
    this.#call = start(async (stream) => await this.#follow(stream))
    const onEnd = (): void => this.#upcoming.resolve(undefined)
    this.#call.outcome.then(onEnd, onEnd)
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    if (this.#isDone) return DONE
    const unlink = currentScope().onCancel((reason) => this.#leave(reason))
    try {
      for (let attempt = await this.#attempt; attempt !== undefined; attempt = await this.#attempt) {
        try {
          const step = await attempt.stream.next()
          if (step.done !== true) return step
        } catch (error) {
          if ((await attempt.next) === undefined) throw error
        }
        this.#attempt = attempt.next
      }
      await this.#call.outcome
    } catch (error) {
      if (!this.#isDone) await this.#fail(error)
    } finally {
      unlink()
    }
    return DONE
  }

  /** Cancels the producer and waits a bounded time for it to stop. Rejects if its clean-up throws. */
  async return(): Promise<IteratorResult<T, undefined>> {
    if (this.#isDone) return DONE
    this.#isDone = true
    this.#leave(new Cancelled('the consumer', 'it left the stream'))
    await this.#call.outcome.catch(() => {})
    await this.#latest?.cancel(this.#left!).catch((error: unknown) => {
      if (!wasRefused(error)) throw error
    })
    return DONE
  }

  /** Resolves when the remote generator and its `finally` blocks have ended. Rejects if the generator fails. */
  async finished(): Promise<void> {
    try {
      await this.#call.outcome
    } catch (error) {
      if (error !== this.#left) throw error
    }
  }

  /** Adds a consumer that receives every item from now on. The producer is cancelled when the last one leaves. */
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

  #leave(reason: Cancelled): void {
    this.#left ??= reason
    this.#call.cancel(this.#left)
  }

  /** The call's error explains a death, a timeout or a signal. A cancel says less than the stream that it has cut. */
  async #fail(ofStream: unknown): Promise<never> {
    this.#isDone = true
    await this.#call.outcome.catch((error: unknown) => {
      if (ofStream instanceof Cancelled || !(error instanceof Cancelled)) throw error
    })
    throw ofStream
  }
}
