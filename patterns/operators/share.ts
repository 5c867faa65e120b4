import { readOptions } from '../../node/input/read-options.ts'
import { CancelScope, currentScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { checkBody } from '../../node/scopes/timeouts.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { SOURCE_RETURN_MS } from '../../rpc/streams/stream-sources.ts'
import {
  FAN_OUT_OPTIONS,
  type FanOut,
  fanOut,
  type FanOutOptions,
  SUBSCRIBE_OPTIONS,
  type SubscribeOptions,
  type Subscription,
} from '../../rpc/streams/fan-out.ts'
import type { Subscriber } from '../../rpc/streams/subscriber.ts'
import { checkSource, isClosingError, openSource, type Source, type SourceReader } from './open-source.ts'

type Open<T> = () => Source<T> | PromiseLike<Source<T>>

/** A fan-out that belongs to the actor, and runs its source only while it has subscribers. */
export interface SharedStream<T> {
  /** The number of subscriptions in the current actor. */
  readonly subscribers: number
  /**
   * Adds a consumer, starting at the next item. The subscription also ends when the current scope is cancelled.
   *
   * @throws LimitExceeded above 10,000 subscriptions
   * @throws GreenroomError `NO_ACTOR` when no actor is running
   */
  subscribe(options?: SubscribeOptions): Subscription<T>
}

/**
 * Like {@link fanOut}, for subscribers that come and go, such as the callers of a streaming function. The source runs
 * in the actor's scope, not in that of a subscriber. It is opened for the first subscriber and closed after the last.
 * After that, or after it has ended or failed, the next subscriber opens it again.
 *
 * @param open returns the source; its error reaches the subscribers
 * @throws InvalidArgument naming the invalid argument
 * @example
 * ```ts
 * const prices = share(() => ticks())
 * export async function* watchPrices() {
 *   await using subscription = prices.subscribe()
 *   yield* subscription
 * }
 * ```
 */
export function share<T>(open: Open<T>, options: FanOutOptions = {}): SharedStream<T> {
  checkBody('share', open)
  const settings = readOptions('share', options, FAN_OUT_OPTIONS)
  // The actors of a test mesh share their modules.
  const runs = new WeakMap<CancelScope, SourceRun<T>>()
  return {
    get subscribers() {
      return runs.get(currentRuntime().scope)?.fanOut.subscribers ?? 0
    },
    subscribe(given = {}) {
      const checked = readOptions('subscribe', given, SUBSCRIBE_OPTIONS)
      const { scope } = currentRuntime()
      scope.throwIfCancelled()
      const last = runs.get(scope)
      const run = last?.isOpen === true ? last : outsideScopes(() => new SourceRun(open, settings, scope, last?.closed))
      runs.set(scope, run)
      const subscription = run.fanOut.subscribe(checked) as Subscriber<T>
      subscription.closeWith(currentScope())
      return subscription
    },
  }
}

/** One opening of a shared source, as the iterator that its fan-out reads. */
class SourceRun<T> implements AsyncIterableIterator<T> {
  readonly fanOut: FanOut<T>
  isOpen = true
  readonly #scope: CancelScope
  readonly #reader: Promise<SourceReader<T>>
  readonly #closed = Promise.withResolvers<void>()
  #isBusy = true

  /** @param previous the clean-up of the run before, which may hold what this one needs */
  constructor(open: Open<T>, options: FanOutOptions, actorScope: CancelScope, previous: Promise<void> | undefined) {
    this.#scope = new CancelScope(actorScope)
    this.#reader = this.#scope.run(async () => {
      if (previous !== undefined) await waitAtMost(SOURCE_RETURN_MS, previous)
      const source = await open()
      checkSource('share', source)
      this.#isBusy = false
      return openSource(source)
    })
    // The first read throws the error.
    this.#reader.catch(() => {})
    this.fanOut = actorScope.run(() => fanOut(this, options))
  }

  get closed(): Promise<void> {
    return this.#closed.promise
  }

  async next(): Promise<IteratorResult<T>> {
    try {
      const reader = await this.#reader
      if (!this.isOpen) return { done: true, value: undefined }
      this.#isBusy = true
      const item = await this.#scope.run(() => reader.next())
      this.#isBusy = false
      if (item.done === true && this.isOpen) this.#finish()
      return item
    } catch (error) {
      if (this.isOpen) this.#finish()
      else if (isClosingError(error, this.#scope)) return { done: true, value: undefined }
      throw error
    }
  }

  async return(): Promise<IteratorResult<T>> {
    this.isOpen = false
    // Only a cancel interrupts a busy source. An idle one cleans up without being cancelled.
    if (this.#isBusy) this.#scope.cancel('the last subscriber left the stream')
    try {
      await this.#scope.run(async () => await (await this.#reader).close())
    } catch (error) {
      if (!isClosingError(error, this.#scope)) throw error
    } finally {
      this.#finish()
    }
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  #finish(): void {
    this.isOpen = false
    this.#scope.cancel('the shared stream has ended')
    this.#scope.close()
    this.#closed.resolve()
  }
}
