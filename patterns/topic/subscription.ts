import { InvalidArgument, Lagged } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { Subscriber } from '../../rpc/streams/subscriber.ts'
import { Backlog, MAX_TOPIC_BUFFER_BYTES } from './backlog.ts'
import { type Batch, decodeBatch, type Messages } from './batch.ts'
import type { ReadTurns } from './read-turns.ts'

/** Default and highest `buffer` of a subscription. @limit Option, with MAX_TOPIC_BUFFER */
const TOPIC_BUFFER = 100_000
export const MAX_TOPIC_BUFFER = 4_000_000

/** Options for `topic.subscribe`. */
export interface TopicSubscribeOptions {
  /** Unread messages to keep, 1 to 4,000,000, within 64 MiB. Older ones are dropped and counted. Default: 100,000. */
  readonly buffer?: number
  /**
   * What a read does where messages were lost. Default `raise`, which throws `Lagged`; you can then read on. If you
   * give a function, it is called with the number of lost messages, and the read continues. The number is `Infinity` if
   * messages may have been lost that nobody could count.
   */
  readonly onLag?: 'raise' | ((missed: number) => void)
}

export const TOPIC_SUBSCRIBE_OPTIONS: OptionTypes<TopicSubscribeOptions> = {
  buffer: option.integer(1, MAX_TOPIC_BUFFER),
  onLag: (value, path) => {
    if (value === 'raise' || typeof value === 'function') return value as 'raise' | (() => void)
    throw new InvalidArgument(`${path} must be 'raise' or a function, got ${showGiven(value)}`)
  },
}

interface Counters {
  readonly name: string
  delivered: number
  lost: number
}

/** The receiving side of one subscription. Users get its `reader`. */
export class TopicSubscription {
  readonly reader: Subscriber<unknown>
  readonly #topic: Counters
  readonly #turns: ReadTurns
  readonly #isRelay: boolean
  readonly #backlog: Backlog
  readonly #buffer: number
  #failure: Error | undefined
  readonly #onLag: NonNullable<TopicSubscribeOptions['onLag']>
  /** `onLag` runs in the subscriber's scope and context, although a publisher may cause it. */
  readonly #context = new SavedContext()

  /**
   * @param relay opens the batches of a subscription that is read for a peer, whose reads return each loss as a number
   * @throws InvalidArgument naming the invalid option
   */
  constructor(
    topic: Counters,
    options: TopicSubscribeOptions,
    turns: ReadTurns,
    onClose: () => void,
    relay?: (batch: Batch) => Messages,
  ) {
    const { buffer = TOPIC_BUFFER, onLag = 'raise' } = readOptions('topic.subscribe', options, TOPIC_SUBSCRIBE_OPTIONS)
    this.#topic = topic
    this.#turns = turns
    this.#isRelay = relay !== undefined
    this.#buffer = buffer
    this.#onLag = onLag
    this.#backlog = new Backlog(
      buffer,
      (count) => {
        topic.lost += count
      },
      relay ?? decodeBatch,
    )
    const leave = async (): Promise<void> => {
      this.#backlog.clear()
      onClose()
    }
    const feed = { take: () => this.#take(), wait: () => {}, unwait: () => {}, leave }
    this.reader = new Subscriber(feed, 0, false)
  }

  get queued(): number {
    return this.#backlog.size
  }

  /** @param item a batch, or the number of messages lost at this place */
  push(item: Batch | number): void {
    if (typeof item === 'number') this.#backlog.pushGap(item)
    else this.#backlog.push(item)
    this.reader.wake()
  }

  /** Makes reads throw once the backlog is empty. */
  fail(error: Error): void {
    this.#failure = error
    this.reader.wake()
  }

  #take(): IteratorResult<unknown, undefined> | undefined {
    if (!this.#turns.admits(this.reader)) return undefined
    const missed = this.#backlog.takeGap()
    if (missed > 0 && this.#isRelay) return { done: false, value: missed }
    if (missed > 0) this.#report(missed)
    if (this.#backlog.size === 0 && this.#failure !== undefined) throw this.#failure
    if (this.#backlog.size === 0) return undefined
    this.#topic.delivered += 1
    return { done: false, value: this.#backlog.shift() }
  }

  #report(missed: number): void {
    const onLag = this.#onLag
    if (onLag !== 'raise') return this.#context.run(() => onLag(missed))
    const { name } = this.#topic
    const loss =
      missed === Infinity
        ? `an unknown number of messages of topic '${name}' may have been lost while this subscriber was cut off`
        : `${missed} messages of topic '${name}' were lost, because this subscriber was too slow or cut off: ` +
          `it keeps ${this.#buffer} unread messages (buffer), within ${MAX_TOPIC_BUFFER_BYTES / 2 ** 20} MiB`
    throw new Lagged(missed, this.#buffer, `${loss}. To read on after a loss, subscribe with an onLag function`)
  }
}
