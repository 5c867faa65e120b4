import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { type FanOut, fanOut, type SubscribeOptions, type Subscription } from '../streams/fan-out.ts'
import { isObserver, observe, type StreamObserver } from '../streams/observable.ts'
import { StreamReader } from '../streams/stream-reader.ts'
import { warnOfJson } from '../streams/warn-of-json.ts'

/** What the streams of portals, services and pools have in common. */
export abstract class CallStream<T> extends StreamReader<T> {
  #shared: FanOut<T> | undefined

  /** Settles when the call has ended. */
  protected abstract get outcome(): Promise<unknown>

  /** Resolves when the remote generator and its `finally` blocks have ended. Rejects if the generator fails. */
  async finished(): Promise<void> {
    await this.follow(this.outcome)
  }

  /**
   * Adds a consumer that receives every item from now on. It uses a {@link fanOut} with the default buffer. The
   * producer is cancelled when the last subscriber leaves.
   *
   * It also takes an observer, which tRPC passes. That gets each item as it arrives, without backpressure.
   *
   * @throws InvalidArgument if the last subscriber has already left
   * @example
   * ```ts
   * const stream = portal.run(count, 10)
   * const [sum, list] = [stream.subscribe(), stream.subscribe()]
   * ```
   */
  subscribe(observer: StreamObserver<T>): { unsubscribe(): void }
  subscribe(options?: SubscribeOptions): Subscription<T>
  subscribe(given?: SubscribeOptions | StreamObserver<T>): Subscription<T> | { unsubscribe(): void } {
    // The fan-out must outlive the first subscriber's scope.
    this.#shared ??= outsideScopes(() => fanOut(this))
    return isObserver(given) ? observe(this.#shared.subscribe({ onLag: 'wait' }), given) : this.#shared.subscribe(given)
  }

  /** Logs a warning, because the JSON of a stream has none of its items. */
  toJSON(): unknown {
    warnOfJson()
    return this
  }
}
