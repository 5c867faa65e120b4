import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { dependOn } from '../../node/scopes/open-work.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { Cancelled, InvalidArgument, Lagged, LimitExceeded } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { StreamReader } from './stream-reader.ts'
import { Subscriber } from './subscriber.ts'

/** Default number of items buffered for slow subscribers. */
export const FAN_OUT_BUFFER = 1_024
export const MAX_FAN_OUT_BUFFER = 65_536
/** Subscriptions per fan-out. @limit Streams */
export const MAX_SUBSCRIBERS = 10_000

/** Options for `fanOut` and `share`. */
export interface FanOutOptions {
  /** Items buffered for slow subscribers, 1 to 65,536. Default: 1,024. */
  readonly buffer?: number
}

export const FAN_OUT_OPTIONS: OptionTypes<FanOutOptions> = { buffer: option.integer(1, MAX_FAN_OUT_BUFFER) }

/** Options for subscribing to a shared stream. */
export interface SubscribeOptions {
  /**
   * The policy for a subscriber that falls `buffer` items behind. Default `raise`, which throws `Lagged` and then
   * continues with the oldest buffered item. `wait` pauses the source, and so the other subscribers.
   */
  readonly onLag?: 'raise' | 'wait'
}

export const SUBSCRIBE_OPTIONS: OptionTypes<SubscribeOptions> = { onLag: option.oneOf(['raise', 'wait']) }

/**
 * One consumer's view of a shared stream: every item since it subscribed.
 *
 * It ends or fails as the source does. Leaving it (`break`, `return()`, disposal) does not affect other subscriptions.
 */
export interface Subscription<T> extends AsyncIterableIterator<T, undefined>, AsyncDisposable {
  /**
   * Returns the next item. A cancel point; a cancel loses no item.
   *
   * @throws Lagged if items were lost; the next call continues with the oldest buffered item
   */
  next(): Promise<IteratorResult<T, undefined>>
  /** Unsubscribes. The last subscription also closes the source, and rejects if the source's clean-up throws. */
  return(): Promise<IteratorResult<T, undefined>>
  [Symbol.asyncIterator](): Subscription<T>
}

/** A stream that several consumers share; disposing it cancels the source and all subscriptions. */
export interface FanOut<T> extends AsyncDisposable {
  /** The number of active subscriptions. */
  readonly subscribers: number
  /**
   * Adds a consumer, starting at the next item.
   *
   * @throws LimitExceeded above 10,000 subscriptions
   * @throws InvalidArgument if the last subscriber has left or the fan-out was disposed
   */
  subscribe(options?: SubscribeOptions): Subscription<T>
}

/**
 * Shares a stream, or any async iterable, among local consumers. Each consumer receives every item.
 *
 * The source is read on demand, at the pace of the fastest consumer. A consumer that falls more than `buffer` items
 * behind gets a `Lagged` error with the number of lost items. With `onLag: 'wait'` it slows the source instead and
 * loses nothing. The source is cancelled when the last consumer leaves, or with the scope that made the fan-out. To
 * serve several callers from one source, use `share`.
 *
 * Modelled on tokio's broadcast channel and tractor's `MsgStream.subscribe()`.
 *
 * @throws InvalidArgument if the source is not async iterable or `buffer` is out of range
 * @example
 * ```ts
 * await using prices = fanOut(portal.run(ticks), { buffer: 64 })
 * const average = mean(prices.subscribe())
 * for await (const price of prices.subscribe({ onLag: 'wait' })) console.log(price)
 * console.log(await average)
 * ```
 */
export function fanOut<T>(source: AsyncIterable<T>, options: FanOutOptions = {}): FanOut<T> {
  const { buffer = FAN_OUT_BUFFER } = readOptions('fanOut', options, FAN_OUT_OPTIONS)
  if (typeof (source as Partial<AsyncIterable<T>> | undefined)?.[Symbol.asyncIterator] !== 'function')
    throw new InvalidArgument(`fanOut takes an async iterable, got ${showGiven(source)}`)
  return dependOn(new BufferedFanOut(source, buffer), [source])
}

interface Slot<T> {
  value: T | undefined
  /** Subscribers that have yet to take the value. At 0 the value is released. */
  left: number
  /** Those of them for which the source waits. */
  holders: number
}

class BufferedFanOut<T> implements FanOut<T> {
  readonly #source: AsyncIterable<T>
  readonly #buffer: number
  readonly #ring: Slot<T>[] = []
  readonly #subscribers = new Set<Subscriber<T>>()
  /** Subscribers that wait for the source's next item. */
  readonly #waiting = new Set<Subscriber<T>>()
  /** The source has its own scope, so that cancelling one consumer does not affect the others. */
  readonly #scope: CancelScope
  /** The source runs in the context of the fan-out's creator, whichever consumer asks for an item. */
  readonly #context = new SavedContext()
  readonly #unlink: () => void
  #iterator: AsyncIterator<T, unknown, undefined> | undefined
  /** How many items were read. */
  #head = 0
  /** The subscribers for which the source waits. */
  #holders = 0
  #reading: Promise<void> | undefined
  #ending: { readonly error?: unknown } | undefined
  #stopping: Promise<void> | undefined
  #cleanUp: { readonly error: unknown } | undefined

  constructor(source: AsyncIterable<T>, buffer: number) {
    this.#source = source
    this.#buffer = buffer
    const scope = currentScope()
    this.#scope = new CancelScope(scope)
    this.#unlink = scope.onCancel((reason) => void this.#stop(reason).catch(() => {}))
  }

  get subscribers(): number {
    return this.#subscribers.size
  }

  subscribe(options: SubscribeOptions = {}): Subscription<T> {
    const { onLag = 'raise' } = readOptions('subscribe', options, SUBSCRIBE_OPTIONS)
    if (this.#stopping !== undefined)
      throw new InvalidArgument(
        'cannot subscribe: the source was cancelled; subscribe before the last subscriber leaves',
      )
    if (this.#subscribers.size >= MAX_SUBSCRIBERS)
      throw new LimitExceeded('MAX_SUBSCRIBERS', `${MAX_SUBSCRIBERS} subscriptions share a stream already`)
    const subscriber: Subscriber<T> = new Subscriber(
      {
        take: () => this.#take(subscriber),
        wait: () => {
          this.#waiting.add(subscriber)
          this.#read()
        },
        unwait: () => void this.#waiting.delete(subscriber),
        leave: async () => await this.#leave(subscriber),
      },
      this.#head,
      onLag === 'wait',
    )
    this.#subscribers.add(subscriber)
    // The stream's nursery then knows that it is being read.
    if (this.#source instanceof StreamReader) this.#iterator ??= this.#source[Symbol.asyncIterator]()
    if (subscriber.holdsUp) this.#holders += 1
    return dependOn(subscriber, [this])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop(new Cancelled('the consumer', 'the fan-out was disposed'))
  }

  /** Returns the subscriber's next result, if available. @throws Lagged, or the source's error */
  #take(subscriber: Subscriber<T>): IteratorResult<T, undefined> | undefined {
    const lost = this.#head - subscriber.at - this.#buffer
    if (lost > 0) {
      subscriber.at += lost
      throw new Lagged(lost, this.#buffer)
    }
    if (subscriber.at < this.#head) {
      const value = this.#release(subscriber, subscriber.at) as T
      subscriber.at += 1
      if (subscriber.holdsUp) this.#read()
      return { done: false, value }
    }
    if (this.#ending === undefined) return undefined
    // A failure is thrown only once, as with generators. A source that was cancelled must never look complete.
    const isNews = this.#subscribers.delete(subscriber) || this.#ending.error instanceof Cancelled
    if (isNews && 'error' in this.#ending) throw this.#ending.error
    return { done: true, value: undefined }
  }

  #release({ holdsUp }: Subscriber<T>, at: number): T | undefined {
    const slot = this.#ring[at % this.#buffer]!
    const { value } = slot
    if (holdsUp) slot.holders -= 1
    if (--slot.left === 0) slot.value = undefined
    return value
  }

  /** Reads while a subscriber wants an item and no `wait` subscriber is a full buffer behind. */
  #read(): void {
    if (this.#reading !== undefined || !this.#wanted()) return
    this.#reading = this.#scope.runIn(this.#context, async () => {
      try {
        do await this.#readOne()
        while (this.#wanted())
      } catch (error) {
        if (this.#ending === undefined) this.#end({ error })
        else if (!isCancellationError(error, this.#scope.reason)) this.#cleanUp = { error }
      } finally {
        this.#reading = undefined
        if (this.#stopping === undefined && this.#ending !== undefined) this.#scope.end()
      }
    })
  }

  async #readOne(): Promise<void> {
    this.#iterator ??= this.#source[Symbol.asyncIterator]()
    const { done, value } = await this.#iterator.next()
    if (this.#ending !== undefined) return
    if (done === true) {
      this.#end({})
      return
    }
    this.#ring[this.#head % this.#buffer] = { value, left: this.#subscribers.size, holders: this.#holders }
    this.#head += 1
    for (const subscriber of this.#waiting) subscriber.wake()
  }

  #wanted(): boolean {
    if (this.#ending !== undefined || this.#waiting.size === 0) return false
    // The next item replaces this one.
    return (this.#ring[this.#head % this.#buffer]?.holders ?? 0) === 0
  }

  #end(ending: { readonly error?: unknown }): void {
    this.#ending = ending
    this.#unlink()
    for (const subscriber of this.#waiting) subscriber.wake()
  }

  async #leave(subscriber: Subscriber<T>): Promise<void> {
    if (this.#subscribers.delete(subscriber)) {
      if (subscriber.holdsUp) this.#holders -= 1
      for (let at = Math.max(subscriber.at, this.#head - this.#buffer); at < this.#head; at++)
        this.#release(subscriber, at)
      if (this.#subscribers.size === 0 && this.#ending === undefined)
        await this.#stop(new Cancelled('the consumer', 'the last subscriber left the stream'))
      else if (subscriber.holdsUp) this.#read()
    }
  }

  async #stop(reason: Cancelled): Promise<void> {
    this.#stopping ??= currentScope().runIn(this.#context, () => this.#cancel(reason))
    await this.#stopping
  }

  /** Fails the remaining subscribers with `reason`. Rejects if the source's clean-up throws. */
  async #cancel(reason: Cancelled): Promise<void> {
    if (this.#ending !== undefined) return
    for (const subscriber of this.#subscribers) subscriber.at = this.#head
    this.#ring.length = 0
    this.#end({ error: reason })
    try {
      // Only a cancel can interrupt a busy generator. An idle one cleans up without being cancelled.
      if (this.#reading !== undefined) this.#scope.cancel(reason)
      this.#iterator ??= this.#source[Symbol.asyncIterator]()
      await this.#iterator.return?.()
      await this.#reading
    } catch (error) {
      if (!isCancellationError(error, reason)) throw error
    } finally {
      this.#scope.end()
    }
    if (this.#cleanUp !== undefined) throw this.#cleanUp.error
  }
}
