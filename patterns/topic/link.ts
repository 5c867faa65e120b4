import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'
import { BATCH_WEIGHT, BURST_MESSAGES, CALL_WEIGHT, countOf, weightOf } from './batch.ts'
import { CallWindow, type Load } from './call-window.ts'
import { type DeliveryStream, fitsStream } from './delivery-stream.ts'
import { Condition } from '../../node/async/condition.ts'
import { type Delivery, type NumberedBatch, readReceipts, type StartKind } from './messages.ts'
import { Pace } from './pace.ts'
import type { Peer } from './peer.ts'
import type { Timeline } from './timeline.ts'
import { TOPIC_DELIVER } from './builtins.ts'

/**
 * Messages that one peer has not confirmed. Beyond that, the oldest messages of the busiest topics are dropped and
 * counted.
 * @limit Internal
 */
const MAX_TOPIC_LINK_BYTES = 16 * 1024 * 1024
/** Publishers wait when one peer has not confirmed this much. They do not wait for a slow peer. @limit Internal */
const TOPIC_WINDOW_BYTES = 8 * 1024 * 1024
/** Milliseconds after which a peer is asked whether gossip or a post has reached it. */
const CONFIRM_MS = 50
/** The weight of a delivery without its batches. */
const DELIVERY_WEIGHT = 320
/** Deliveries without batches in one call. All of a link's feeds fit into the built-in calls that a peer allows. */
const ENDS_PER_CALL = 2_000

/** The numbering of one topic's messages. */
export interface Sequence {
  readonly topic: string
  readonly epoch: number
  readonly timeline: Timeline
  /** Messages up to this time may have been sent in an earlier epoch, whose numbering is forgotten. */
  readonly forgottenUntil: number
  /** The position of the next message. */
  end: number
}

/** A batch that waits for confirmations. The links of a topic share it. */
export interface Queued {
  readonly numbered: NumberedBatch
  readonly weight: number
  /** The peer id of the actor that gave it to this root, unless another root has sent it. */
  readonly publisher: string | undefined
}

export interface LinkOptions {
  /** Milliseconds for each `TOPIC_PACE_BYTES` of a backlog, before publishers stop waiting. */
  readonly paceMs: number
  /** Milliseconds for any confirmation, before a flush stops waiting. */
  readonly stallMs: number
  /** Called for each batch that the peer has dropped, because this root lacks the right to publish it. */
  readonly onNotGranted?: (peer: Peer, topic: string, batch: Queued) => void
}

/** One topic's unconfirmed messages for one peer. */
export interface Feed {
  readonly sequence: Sequence
  readonly interestId: number
  readonly batches: Queued[]
  weight: number
  confirmed: number
  startKind: StartKind
  /** The stream that has carried all unconfirmed batches, if one has. */
  carrier?: DeliveryStream | undefined
  /** Whether something has not gone out yet, or has to be repeated. */
  hasUnsent: boolean
  /** Losses without a count of which the peer has yet to be told. */
  uncountedLosses: number
}

/** Sends topics to one peer, one call at a time. It keeps each batch until the peer confirms it. */
export class TopicLink {
  readonly peer: Peer
  readonly feeds = new Map<string, Feed>()
  readonly #options: LinkOptions
  readonly #onRefused: (feed: Feed) => void
  /** Feeds that are not fully confirmed, in the order of their turns. */
  readonly #pending = new Set<Feed>()
  readonly #progress = new Condition()
  readonly #window = new CallWindow()
  readonly #pace: Pace
  #weight = 0
  #confirmTimer: NodeJS.Timeout | undefined
  #isDue = false
  #isSending = false
  #isStalled = false

  /** @param onRefused called for a feed that the peer no longer wants */
  constructor(peer: Peer, options: LinkOptions, onRefused: (feed: Feed) => void) {
    this.#pace = new Pace(options.paceMs, () => this.#progress.notify())
    this.peer = peer
    this.#options = options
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
    return this.#weight >= TOPIC_WINDOW_BYTES && !this.#pace.isSlow && !this.peer.isClosed
  }

  /** Gossip and posts have no flow control, so they are used only while the peer keeps up. */
  keepsUp(feed: Feed, weight: number): boolean {
    return !feed.hasUnsent && this.#weight + weight <= BATCH_WEIGHT
  }

  /**
   * @param isLate whether the peer's `subscribe()` had resolved before it sent the interest
   * @param kept the newest batches, with which the feed begins
   */
  add(sequence: Sequence, interestId: number, isLate: boolean, kept: readonly Queued[] = []): Feed {
    const start = kept[0]?.numbered[0] ?? sequence.end
    const hasPast = start > 0 || sequence.forgottenUntil > -Infinity
    const startKind = hasPast ? (isLate ? 'late' : 'assumed') : 'final'
    const feed: Feed = {
      sequence,
      interestId,
      batches: [],
      weight: 0,
      confirmed: start,
      startKind,
      hasUnsent: true,
      uncountedLosses: 0,
    }
    this.feeds.set(sequence.topic, feed)
    for (const queued of kept) this.push(feed, queued, false)
    // A peer that was cut off learns now what it has missed.
    if (hasPast) this.push(feed, undefined, false)
    return feed
  }

  remove(feed: Feed): void {
    this.#discard(feed, () => true)
    this.#pace.update(this.#weight)
    this.feeds.delete(feed.sequence.topic)
    this.#pending.delete(feed)
    this.#progress.notify()
  }

  /** @param queued undefined if the sequence has only skipped lost messages */
  push(feed: Feed, queued: Queued | undefined, isGossiped: boolean): void {
    const isPosted = !isGossiped && queued !== undefined && this.#post(feed, queued)
    if (!isPosted) feed.carrier = undefined
    this.#pending.add(feed)
    if (queued !== undefined) {
      feed.batches.push(queued)
      feed.weight += queued.weight
      this.#weight += queued.weight
      if (this.#weight > MAX_TOPIC_LINK_BYTES) this.#shed()
      this.#pace.update(this.#weight)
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

  /**
   * Waits until the peer has confirmed the messages so far, of one publisher or of all. Returns false if it stalls or is closed first.
   *
   * @param onStall is awaited at each stall. The flush goes on if the peer has answered by then.
   */
  async flush(publisher?: string, onStall?: (peerId: string) => Promise<void>): Promise<boolean> {
    const ends: [Feed, number][] = []
    for (const feed of this.#pending) {
      const end = publisher === undefined ? feed.sequence.end : endOf(feed, publisher)
      if (end !== undefined) ends.push([feed, end])
    }
    if (ends.length > 0) this.#send()
    for (const [feed, end] of ends) {
      const isDone = (): boolean => feed.confirmed >= end || (!this.#pending.has(feed) && !this.peer.isClosed)
      while (!isDone()) {
        if (this.#isStalled && !this.peer.isClosed) await onStall?.(this.peer.id)
        if (this.#isStalled && !isDone()) return false
        await this.#progress.until(() => this.#isStalled || isDone())
      }
    }
    return true
  }

  /** Whether the peer has stalled before it confirmed all messages of one publisher, or of any. */
  isBehind(publisher?: string): boolean {
    if (!this.#isStalled) return false
    return this.#pending.values().some((feed) => publisher === undefined || endOf(feed, publisher) !== undefined)
  }

  /** Tells the peer where each topic ends, ahead of the queue, so that it can count what never arrives. */
  sendEnds(): void {
    const ends = Array.from(this.#pending, (feed): Delivery => {
      const { sequence, interestId, confirmed, startKind } = feed
      return [sequence.topic, interestId, sequence.epoch, confirmed, confirmed, sequence.end, [], startKind]
    })
    // The actor warns of unconfirmed messages when it ends.
    while (ends.length > 0) this.peer.ask(TOPIC_DELIVER, ends.splice(-ENDS_PER_CALL)).catch(() => {})
  }

  /** Sends a batch at once, unless it could overtake an earlier one: the peer would count that one as lost. */
  #post(feed: Feed, { numbered, weight }: Queued): boolean {
    const stream = this.peer.stream.current
    if (stream === undefined || feed.startKind !== 'final' || !this.keepsUp(feed, weight)) return false
    if (feed.uncountedLosses > 0 || (feed.carrier !== stream && this.#pending.has(feed))) return false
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
      stall ??= new LoopTimer(this.#options.stallMs, () => this.#stall()).unref()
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
          const { numbered, weight } = batches[count++]!
          left -= weight
          messages += countOf(numbered[1])
        }
        feed.hasUnsent = count < batches.length
      }
      left -= DELIVERY_WEIGHT
      deliveries.set(
        feed,
        deliveryOf(
          feed,
          batches.slice(0, count).map(({ numbered }) => numbered),
        ),
      )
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
    const receipts = readReceipts(await (stream?.request(list) ?? this.peer.ask(TOPIC_DELIVER, list)))
    const notGranted = new Set(receipts.slice(list.length))
    this.#window.record(performance.now() - sentAt, load)
    for (const [i, [feed, delivery]] of [...deliveries].entries()) {
      if (!this.#pending.delete(feed)) continue
      const receipt = receipts[i] ?? null
      if (notGranted.has(i))
        for (const queued of feed.batches)
          if (queued.numbered[0] < delivery[5]) this.#options.onNotGranted?.(this.peer, delivery[0], queued)
      if (receipt === null) this.#onRefused(feed)
      else if (typeof receipt === 'number') this.#confirm(feed, receipt, delivery)
      else this.#startAt(feed, sentAt - receipt[0])
      feed.startKind = 'final'
    }
    this.#isStalled = this.peer.isClosed
    this.#progress.notify()
  }

  #confirm(feed: Feed, position: number, { 5: expected, 6: sent, 8: hasUncountedLoss }: Delivery): void {
    feed.confirmed = position
    this.#discard(feed, ({ numbered }) => numbered[0] < position)
    // These count even if they were dropped from the queue meanwhile.
    this.#pace.update(
      this.#weight,
      sent.reduce((sum, [, batch]) => sum + weightOf(batch), 0),
    )
    // Further ones may have come up since the delivery was sent. One more report covers them all.
    if (hasUncountedLoss === true) feed.uncountedLosses = Math.min(feed.uncountedLosses - 1, 1)
    if (position < feed.sequence.end || feed.uncountedLosses > 0) this.#pending.add(feed)
    if (position < expected) {
      feed.hasUnsent = true
      this.#isDue = true
    }
  }

  /** Moves a feed's start back to the time of its subscription. The peer counts the messages in between as lost. */
  #startAt(feed: Feed, time: number): void {
    feed.confirmed = Math.min(feed.confirmed, feed.sequence.timeline.firstSince(time))
    if (time <= feed.sequence.forgottenUntil) feed.uncountedLosses += 1
    this.push(feed, undefined, false)
  }

  #stall(): void {
    this.#isStalled = true
    this.#progress.notify()
  }

  /**
   * Drops an eighth of the queue, so that this search is rare. It cuts the largest feeds down to one level, which spares
   * quiet topics. The peer sees the gaps in the positions.
   */
  #shed(): void {
    const kept = (MAX_TOPIC_LINK_BYTES * 7) / 8
    const feeds = [...this.#pending].sort((a, b) => b.weight - a.weight)
    let level = 0
    let others = this.#weight
    for (const [i, { weight }] of feeds.entries()) {
      others -= weight
      level = (kept - others) / (i + 1)
      if (level >= (feeds[i + 1]?.weight ?? 0)) break
    }
    for (const feed of feeds) this.#discard(feed, () => feed.weight > level && this.#weight > kept)
  }

  /** Removes a feed's oldest batches while `test` holds. */
  #discard(feed: Feed, test: (queued: Queued) => boolean): void {
    let count = 0
    for (const queued of feed.batches) {
      if (!test(queued)) break
      feed.weight -= queued.weight
      this.#weight -= queued.weight
      count += 1
    }
    feed.batches.splice(0, count)
  }
}

function deliveryOf(feed: Feed, batches: readonly NumberedBatch[]): Delivery {
  const { topic, epoch, end } = feed.sequence
  const oldest = (feed.batches[0]?.numbered ?? batches[0])?.[0] ?? end
  return [topic, feed.interestId, epoch, feed.confirmed, oldest, end, batches, feed.startKind, feed.uncountedLosses > 0]
}

/** The position after a publisher's newest unconfirmed message. */
function endOf(feed: Feed, publisher: string): number | undefined {
  const last = feed.batches.findLast((queued) => queued.publisher === publisher)?.numbered
  return last && last[0] + countOf(last[1])
}
