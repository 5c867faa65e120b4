import { Cancelled, RemoteActorError } from '../../node/errors/errors.ts'
import { currentScope, outsideScopes, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import type { RemoteStream } from '../../rpc/caller/remote-stream.ts'
import { type FanOut, fanOut, type SubscribeOptions, type Subscription } from '../../rpc/streams/fan-out.ts'
import { addObservableInterop } from '../../rpc/streams/observable.ts'

type Step<T> = IteratorResult<T, undefined>
const DONE = { done: true, value: undefined } as const

/** The values of an `async function*` that runs in one member of a service. It is used like a `RemoteStream`. */
export class ServiceStream<T> implements AsyncIterableIterator<T, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #scope: CallScope
  readonly #outcome: Promise<unknown>
  /** The first item is read ahead, because only it shows that the member has not refused the call. */
  readonly #first = Promise.withResolvers<Step<T>>()
  #isFirstTaken = false
  #hasFailed = false
  #source: RemoteStream<T> | undefined
  #left: Cancelled | undefined
  #shared: FanOut<T> | undefined

  /** @param route passes the stream of each member that it tries to `attempt`, and settles when the call has ended */
  constructor(scope: CallScope, route: (attempt: (stream: RemoteStream<T>) => Promise<void>) => Promise<unknown>) {
    this.#scope = scope
    this.#outcome = route(async (stream) => await this.#attempt(stream))
    this.#outcome.catch((error: unknown) => {
      this.#hasFailed = true
      this.#first.reject(error)
    })
    this.#first.promise.catch(() => {})
  }

  async next(): Promise<Step<T>> {
    if (this.#left !== undefined) return DONE
    const isFirst = !this.#isFirstTaken
    this.#isFirstTaken = true
    try {
      if (isFirst || this.#source === undefined) {
        const first = await untilCancelled(currentScope(), this.#first.promise)
        if (isFirst) return first
      }
      return await this.#source!.next()
    } catch (error) {
      if (this.#left !== undefined && error === this.#left) return DONE
      // The first read has thrown this failure already.
      if (!isFirst && this.#hasFailed && this.#source === undefined) return DONE
      // A cancelled reader ends the stream.
      if (error instanceof Cancelled) await this.return()
      throw this.#scope.explain(error)
    }
  }

  /** Cancels the producer and waits a bounded time for it to stop. Rejects if its clean-up throws. */
  async return(): Promise<Step<T>> {
    this.#left ??= new Cancelled('the consumer', 'it left the stream')
    if (this.#source === undefined && !this.#hasFailed) {
      this.#scope.cancel(this.#left)
      await this.#outcome.catch((error: unknown) => {
        if (error instanceof RemoteActorError) throw error
      })
    }
    await this.#source?.return()
    return DONE
  }

  /** Resolves when the remote generator and its `finally` blocks have ended. Rejects if the generator fails. */
  async finished(): Promise<void> {
    try {
      await this.#outcome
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

  async #attempt(stream: RemoteStream<T>): Promise<void> {
    const [first, finished] = [stream.next(), stream.finished()]
    // A member that refuses the call may never end its data stream.
    const unlessRefused = finished.catch((error: unknown) => {
      if (wasRefused(error)) throw error
    })
    try {
      this.#first.resolve(await Promise.race([first, unlessRefused.then(async () => await first)]))
    } catch (error) {
      await stream.return().catch(() => {})
      throw error
    }
    this.#source = stream
    await finished
  }
}
