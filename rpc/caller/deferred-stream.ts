import { Cancelled, GreenroomError } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { DONE, type Next } from '../streams/stream-reader.ts'
import { CallStream } from './call-stream.ts'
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

/** The values of an `async function*` whose actor is chosen later, by a pool or a service. */
export class DeferredStream<T> extends CallStream<T> {
  readonly #call: DeferredCall
  #upcoming = Promise.withResolvers<Attempt<T> | undefined>()
  /** The attempt to read next. */
  #attempt = this.#upcoming.promise
  /** That attempt, once it has begun. */
  #current: Attempt<T> | undefined
  /** The failure of the attempt that was read last. */
  #failure: { readonly error: unknown } | undefined
  #latest: RemoteStream<T> | undefined

  /** @param what names the stream in errors and warnings */
  constructor(what: string, start: (attempt: StreamAttempt<T>) => DeferredCall) {
    const scope = currentScope()
    // A signal's reason can be any value, and stays as a cancel does.
    super({ what, scope, repeats: (failure) => !(failure instanceof GreenroomError) })
    this.#call = start(async (stream) => await this.#follow(stream))
    scope.work?.add(this.usage)
    const ended = this.outcome.then(
      () => this.usage.finish(),
      (error: unknown) => this.usage.onFailure(error),
    )
    void ended.then(() => this.#upcoming.resolve(undefined))
  }

  protected get outcome(): Promise<unknown> {
    return this.#call.outcome
  }

  protected override takeReady(): Next<T> | undefined {
    return this.#current && CallStream.takeFrom(this.#current.stream)
  }

  protected async pull(): Promise<Next<T>> {
    const reader = currentScope()
    for (;;) {
      this.#current ??= await untilCancelled(reader, this.#attempt)
      if (this.#current === undefined) return await this.#conclude()
      const { stream, next } = this.#current
      try {
        const result = await stream.next()
        if (result.done !== true) return result
        this.#failure = undefined
      } catch (error) {
        if (reader.cancelled && error === reader.reason) throw error
        this.#failure = { error }
      }
      this.#current = undefined
      this.#attempt = next
    }
  }

  protected override async stopSource(reason: Cancelled): Promise<void> {
    this.#call.cancel(reason)
    // The producer's own stream has the error of its clean-up.
    await this.outcome.catch(() => {})
    await this.#latest?.cancel(reason).catch((error: unknown) => {
      if (!wasRefused(error)) throw error
    })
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

  /** The call's error explains a death, a timeout or a signal. A cancel says less than the stream that it has cut. */
  async #conclude(): Promise<Next<T>> {
    const ofStream = this.#failure
    try {
      await this.outcome
    } catch (ofCall) {
      if (ofStream === undefined || ofStream.error instanceof Cancelled || !(ofCall instanceof Cancelled)) throw ofCall
    }
    if (ofStream !== undefined) throw ofStream.error
    return DONE
  }
}
