import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { BATCH_WEIGHT, BURST_MESSAGES, CALL_WEIGHT, countOf, weightOf } from './batch.ts'
import { CallWindow, type Load } from './call-window.ts'
import { type DeliveryStream, fitsStream } from './delivery-stream.ts'
import { Condition } from '../../rpc/queues/condition.ts'
import { type Delivery, type NumberedBatch, readReceipts, type StartKind } from './messages.ts'
import { isStopping, type Peer } from './peer.ts'
import type { Timeline } from './timeline.ts'

/** Unconfirmed bytes that a root keeps for one peer. Beyond that it drops the oldest of the busiest topic. */
export const MAX_TOPIC_LINK_BYTES = 16 * 1024 * 1024
/** Unconfirmed bytes for one peer at which publishers wait, or two requests if that is more. */
export const TOPIC_WINDOW_BYTES = 256 * 1024
/** Milliseconds after which a peer is asked whether gossip or a post has reached it. */
const CONFIRM_MS = 50
/** The weight of a delivery without its batches. */
const DELIVERY_WEIGHT = 320

/** The numbering of one topic's messages. */
export interface Sequence {
  readonly topic: string
  readonly epoch: number
  readonly timeline: Timeline
  /** The position of the next message. */
  end: number
}

/** One topic's unconfirmed messages for one peer. */
export interface Feed {
  readonly sequence: Sequence
  readonly interestId: number
  readonly batches: NumberedBatch[]
  weight: number
  confirmed: number
  startKind: StartKind
  /** The stream that has carried all unconfirmed batches, if one has. */
  carrier?: DeliveryStream | undefined
  /** Whether something has not gone out yet, or has to be repeated. */
  hasUnsent: boolean
}

/** Sends topics to one peer, one call at a time. It keeps each batch until the peer confirms it. */
export class Link {
  readonly peer: Peer
  readonly feeds = new Map<string, Feed>()
  readonly #stallMs: number
  readonly #onRefused: (feed: Feed) => void
  /** Feeds that are not fully confirmed, in the order of their turns. */
  readonly #pending = new Set<Feed>()
  readonly #progress = new Condition()
  readonly #window = new CallWindow()
  #weight = 0
  #confirmTimer: NodeJS.Timeout | undefined
  #isDue = false
  #isSending = false
  #isStalled = false

  /**
   * @param stallMs publishers stop waiting for a peer that confirms nothing for this long
   * @param onRefused called for a feed that the peer no longer wants
   */
  constructor(peer: Peer, stallMs: number, onRefused: (feed: Feed) => void) {
    this.peer = peer
    this.#stallMs = stallMs
    this.#onRefused = onRefused
    peer.onClose(() => {
      clearTimeout(this.#confirmTimer)
      this.#stall()
    })
  }

  get unconfirmed(): number {
    return this.#pending.values().reduce((sum, { sequence, confirmed }) => sum + sequence.end - confirmed, 0)
  }

  /** The weight that the next request may have. */
  get window(): number {
    const { weight } = this.#window
    return this.peer.stream.current === undefined ? Math.min(weight, CALL_WEIGHT - BATCH_WEIGHT) : weight
  }

  get isCongested(): boolean {
    return this.#weight >= TOPIC_WINDOW_BYTES && this.#weight >= 2 * this.window && !this.#isStalled
  }

  /** Gossip and posts have no flow control, so they are used only while the peer keeps up. */
  keepsUp(feed: Feed, weight: number): boolean {
    return !feed.hasUnsent && this.#weight + weight <= BATCH_WEIGHT
  }

  /** @param isLate whether the peer's `subscribe()` had resolved before it sent the interest */
  add(sequence: Sequence, interestId: number, isLate: boolean): Feed {
    const startKind = sequence.end === 0 ? 'final' : isLate ? 'late' : 'assumed'
    const feed: Feed = {
      sequence,
      interestId,
      batches: [],
      weight: 0,
      confirmed: sequence.end,
      startKind,
      hasUnsent: true,
    }
    this.feeds.set(sequence.topic, feed)
    // A peer that was cut off learns now what it has missed.
    if (sequence.end > 0) this.push(feed, undefined, false)
    return feed
  }

  remove(feed: Feed): void {
    this.#discard(feed, () => true)
    this.feeds.delete(feed.sequence.topic)
    this.#pending.delete(feed)
    this.#progress.notify()
  }

  /** @param numbered undefined if the sequence has only skipped lost messages */
  push(feed: Feed, numbered: NumberedBatch | undefined, isGossiped: boolean): void {
    const isPosted = !isGossiped && numbered !== undefined && this.#post(feed, numbered)
    if (!isPosted) feed.carrier = undefined
    this.#pending.add(feed)
    if (numbered !== undefined) {
      const weight = weightOf(numbered[1])
      feed.batches.push(numbered)
      feed.weight += weight
      this.#weight += weight
      while (this.#weight > MAX_TOPIC_LINK_BYTES) this.#shed()
    }
    if (isGossiped || isPosted) this.#confirmTimer ??= setTimeout(() => this.#send(), CONFIRM_MS)
    else {
      feed.hasUnsent = true
      this.#send()
    }
  }

  async room(): Promise<void> {
    await this.#progress.until(() => !this.isCongested)
  }

  /** Waits until the peer has confirmed the messages so far, or has stalled. */
  async flush(): Promise<void> {
    const ends = Array.from(this.#pending, (feed) => [feed, feed.sequence.end] as const)
    if (ends.length > 0) this.#send()
    await this.#progress.until(
      () => this.#isStalled || ends.every(([feed, end]) => feed.confirmed >= end || !this.#pending.has(feed)),
    )
  }

  /** Sends a batch at once, unless it could overtake an earlier one: the peer would count that one as lost. */
  #post(feed: Feed, numbered: NumberedBatch): boolean {
    const stream = this.peer.stream.current
    if (stream === undefined || feed.startKind !== 'final' || !this.keepsUp(feed, weightOf(numbered[1]))) return false
    if (feed.carrier !== stream && this.#pending.has(feed)) return false
    feed.carrier = stream
    stream.post(deliveryOf(feed, [numbered]))
    return true
  }

  #send(): void {
    clearTimeout(this.#confirmTimer)
    this.#confirmTimer = undefined
    this.#isDue = true
    if (this.#isSending) return
    this.#isSending = true
    queueMicrotask(() => void this.#sendAll())
  }

  async #sendAll(): Promise<void> {
    let stall: LoopTimer | undefined
    while (this.#isDue && this.#pending.size > 0 && !this.peer.isClosed) {
      this.#isDue = false
      stall ??= new LoopTimer(this.#stallMs, () => this.#stall()).unref()
      try {
        await this.#call()
        stall.stop()
        stall = undefined
      } catch (error) {
        // The next call asks how far the peer got.
        this.#isDue = true
        if (this.peer.isMember && !isStopping(error)) await this.peer.backOff()
        else this.peer.close()
      }
    }
    stall?.stop()
    this.#isSending = false
  }

  #nextDeliveries(): { deliveries: Map<Feed, Delivery>; load: Load } {
    const deliveries = new Map<Feed, Delivery>()
    let left = this.window
    let messages = 0
    for (const feed of this.#pending) {
      if (left <= 0 || messages >= BURST_MESSAGES) break
      const { batches } = feed
      let count = 0
      if (feed.hasUnsent) {
        while (count < batches.length && left > 0 && messages < BURST_MESSAGES) {
          const [, batch] = batches[count++]!
          left -= weightOf(batch)
          messages += countOf(batch)
        }
        feed.hasUnsent = count < batches.length
      }
      left -= DELIVERY_WEIGHT
      deliveries.set(feed, deliveryOf(feed, batches.slice(0, count)))
    }
    if (deliveries.size < this.#pending.size) this.#isDue = true
    return { deliveries, load: left <= 0 ? 'full' : messages >= BURST_MESSAGES ? 'burst' : 'light' }
  }

  async #call(): Promise<void> {
    const { deliveries, load } = this.#nextDeliveries()
    const sentAt = performance.now()
    const list = [...deliveries.values()]
    const stream = fitsStream(list) ? this.peer.stream.current : undefined
    for (const [feed, delivery] of deliveries) if (delivery[6].length > 0) feed.carrier = stream
    const receipts = readReceipts(await (stream?.request(list) ?? this.peer.call('topicDeliver', list)))
    this.#window.record(performance.now() - sentAt, load)
    for (const [i, [feed, delivery]] of [...deliveries].entries()) {
      if (!this.#pending.delete(feed)) continue
      const receipt = receipts[i] ?? null
      if (receipt === null) this.#onRefused(feed)
      else if (typeof receipt === 'number') this.#confirm(feed, receipt, delivery[5])
      else this.#startAt(feed, sentAt - receipt[0])
      feed.startKind = 'final'
    }
    this.#isStalled = this.peer.isClosed
    this.#progress.notify()
  }

  #confirm(feed: Feed, position: number, expected: number): void {
    feed.confirmed = position
    this.#discard(feed, ([first]) => first < position)
    if (position < feed.sequence.end) this.#pending.add(feed)
    if (position < expected) feed.hasUnsent = this.#isDue = true
  }

  /** Moves a feed's start back to the time of its subscription. The peer counts the messages in between as lost. */
  #startAt(feed: Feed, time: number): void {
    feed.confirmed = Math.min(feed.confirmed, feed.sequence.timeline.firstSince(time))
    this.push(feed, undefined, false)
  }

  #stall(): void {
    this.#isStalled = true
    this.#progress.notify()
  }

  /** Drops an eighth of the largest feed, so that this search is rare. The peer sees the gap in the positions. */
  #shed(): void {
    const largest = this.#pending.values().reduce((a, b) => (b.weight > a.weight ? b : a))
    const kept = (largest.weight * 7) / 8
    this.#discard(largest, () => largest.weight > kept)
  }

  /** Removes a feed's oldest batches while `test` holds. */
  #discard(feed: Feed, test: (numbered: NumberedBatch) => boolean): void {
    let count = 0
    for (const numbered of feed.batches) {
      if (!test(numbered)) break
      const weight = weightOf(numbered[1])
      feed.weight -= weight
      this.#weight -= weight
      count += 1
    }
    feed.batches.splice(0, count)
  }
}

function deliveryOf(feed: Feed, batches: readonly NumberedBatch[]): Delivery {
  const { topic, epoch, end } = feed.sequence
  const oldest = (feed.batches[0] ?? batches[0])?.[0] ?? end
  return [topic, feed.interestId, epoch, feed.confirmed, oldest, end, batches, feed.startKind]
}
