import { randomInt } from 'node:crypto'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { type Batch, countOf, weightOf } from './batch.ts'
import { IdleKeys } from './idle-keys.ts'
import type { KeptBatches } from './kept-batches.ts'
import { type Feed, TopicLink, type LinkOptions, type Queued, type Sequence } from './link.ts'
import type { Interest, NumberedBatch } from './messages.ts'
import type { Peer } from './peer.ts'
import { Timeline } from './timeline.ts'
import { DIRECT_ROOTS } from './topic-gossip.ts'

/** Subscribed topics per tree. @limit Topics */
export const MAX_TOPICS_PER_PEER = 100_000
/**
 * Topics without subscribers whose messages a root still counts. The count tells a subscriber from across a partition
 * how many it has missed. For further topics, `missed` may be `Infinity`.
 * @limit Internal
 */
export const MAX_NUMBERED_TOPICS = 32_000
/**
 * Batches per second above which a topic is busy. Gossipsub and calls cost several times as much as a stream.
 * @limit Internal
 */
const BUSY_TOPIC_BATCHES_PER_S = 32

/**
 * Subscribed roots up to which a quiet topic uses gossip. Each of its messages needs a call to each root anyway, for
 * the confirmation, and forwarding would bring every root several copies more.
 * @limit Internal
 */
const MAX_QUIET_GOSSIP_ROOTS = 16

interface SentTopic extends Sequence {
  /** A leaky bucket of recent batches: the time at which it is empty. */
  quietAt: number
  /** Shared while it is empty, because most numbered topics never have a subscriber. */
  feeds: Map<TopicLink, Feed>
}

const NO_FEEDS = new Map<TopicLink, Feed>()

export interface OutboundOptions extends LinkOptions {
  /** Whether a peer may have subscribed long before its interest arrives. A descendant waits for its root instead. */
  readonly hasLatePeers: boolean
  readonly connect: (peerId: string) => Peer
  /** The batches that a new subscriber gets too. */
  readonly kept?: Pick<KeptBatches, 'add' | 'of'>
  /** Tries to send a batch to all these peers at once. */
  readonly gossip?: (sequence: Sequence, numbered: NumberedBatch, peerIds: readonly string[]) => boolean
  readonly onClose?: (peerId: string) => void
  readonly onSubscribe?: (topic: string) => void
  readonly onUnsubscribe?: (topic: string) => void
}

/** Numbers messages and queues them for the peers that want them. A root has one for roots and one for descendants. */
export class Outbound {
  readonly #options: OutboundOptions
  readonly #links = new Map<string, TopicLink>()
  readonly #topics = new Map<string, SentTopic>()
  /** Topics without subscribers are still numbered, because one may subscribe while it is cut off. */
  readonly #idle = new IdleKeys((name) => this.#evict(name), MAX_NUMBERED_TOPICS)
  /** The topics of peers that were cut off. They have their own limit, so that other topics cannot displace them. */
  readonly #awaited = new IdleKeys((name) => this.#evict(name), MAX_TOPICS_PER_PEER)
  /** The time of the newest message of an evicted topic. */
  #forgottenUntil = -Infinity

  constructor(options: OutboundOptions) {
    this.#options = options
  }

  get unconfirmed(): number {
    return this.#links.values().reduce((most, link) => Math.max(most, link.unconfirmed), 0)
  }

  /** Applies a peer's interests. Repeated and outdated ones change nothing. */
  update(peerId: string, interests: readonly Interest[]): void {
    if (interests.length === 0) return
    const link = this.#links.get(peerId) ?? this.#open(peerId)
    if (link.peer.isClosed) return
    for (const [topic, id, ageMs] of interests) {
      const feed = link.feeds.get(topic)
      if (feed !== undefined) {
        if (id < feed.interestId || (id === feed.interestId && ageMs !== null)) continue
        this.#unsubscribe(link, feed)
      }
      if (ageMs !== null) this.#subscribe(link, topic, id, ageMs)
    }
  }

  /** @param mayReturn whether the peer may only be cut off */
  forget(peerId: string, mayReturn: boolean): void {
    const link = this.#links.get(peerId)
    if (mayReturn) for (const name of link?.feeds.keys() ?? []) this.#awaited.add(name)
    link?.peer.close()
  }

  /** @param item a batch, or a number of lost messages, which is Infinity if it is unknown */
  send(name: string, item: Batch | number, publisher?: string): void {
    const topic = this.#options.hasLatePeers ? this.#topic(name) : this.#topics.get(name)
    if (topic === undefined) return
    if (topic.feeds.size === 0) this.#idle.add(name)
    const queued: Queued | undefined =
      typeof item === 'number' ? undefined : { numbered: [topic.end, item], weight: weightOf(item), publisher }
    if (queued !== undefined) this.#options.kept?.add(name, queued)
    const now = performance.now()
    topic.quietAt = Math.min(now + 2_000, Math.max(now, topic.quietAt) + 1_000 / BUSY_TOPIC_BATCHES_PER_S)
    const isBusy = topic.quietAt > now + 1_000
    topic.timeline.add(topic.end, now)
    if (item !== Infinity) topic.end += typeof item === 'number' ? item : countOf(item)
    const isDirect = isBusy ? topic.feeds.size <= DIRECT_ROOTS : topic.feeds.size > MAX_QUIET_GOSSIP_ROOTS
    const isGossiped = queued !== undefined && !isDirect && this.#gossip(topic, queued)
    for (const [link, feed] of topic.feeds) {
      if (isBusy && !isGossiped) link.peer.stream.want()
      if (item === Infinity) feed.uncountedLosses += 1
      link.push(feed, queued, isGossiped)
    }
  }

  /** The links that publishers of these topics should wait for. */
  congested(topics: readonly string[]): TopicLink[] {
    const links = new Set<TopicLink>()
    for (const name of new Set(topics))
      for (const link of this.#topics.get(name)?.feeds.keys() ?? []) if (link.isCongested) links.add(link)
    return [...links]
  }

  /** The smallest window among a topic's links, or Infinity. */
  windowOf(topic: string): number {
    return (
      this.#topics
        .get(topic)
        ?.feeds.keys()
        .reduce((least, { window }) => Math.min(least, window), Infinity) ?? Infinity
    )
  }

  /** Returns the peers that have stalled or gone before they confirmed. */
  async flush(publisher?: string, onStall?: (peerId: string) => Promise<void>): Promise<Peer[]> {
    const links = [...this.#links.values()]
    const confirmed = await Promise.all(links.map((link) => link.flush(publisher, onStall)))
    return links.filter((_, at) => !confirmed[at]).map(({ peer }) => peer)
  }

  isStalled(peerId: string): boolean {
    return this.#links.get(peerId)?.isBehind() === true
  }

  /** The peers that have stalled before they confirmed all messages of one publisher, or of any. */
  behind(publisher?: string): string[] {
    return [...this.#links.values()].filter((link) => link.isBehind(publisher)).map(({ peer }) => peer.id)
  }

  sendEnds(): void {
    for (const link of this.#links.values()) link.sendEnds()
  }

  #gossip(topic: SentTopic, { numbered, weight }: Queued): boolean {
    const { gossip } = this.#options
    if (gossip === undefined || topic.feeds.size === 0) return false
    for (const [link, feed] of topic.feeds) if (!link.keepsUp(feed, weight)) return false
    return gossip(
      topic,
      numbered,
      Array.from(topic.feeds.keys(), ({ peer }) => peer.id),
    )
  }

  #open(peerId: string): TopicLink {
    const peer = this.#options.connect(peerId)
    const link: TopicLink = new TopicLink(peer, this.#options, (feed) => this.#unsubscribe(link, feed))
    this.#links.set(peerId, link)
    peer.onClose(() => {
      this.#links.delete(peerId)
      for (const feed of link.feeds.values()) this.#unsubscribe(link, feed)
      this.#options.onClose?.(peerId)
    })
    return link
  }

  #topic(name: string): SentTopic {
    return this.#topics.getOrInsertComputed(name, () => ({
      topic: name,
      epoch: randomInt(2 ** 32),
      end: 0,
      quietAt: 0,
      timeline: new Timeline(),
      forgottenUntil: this.#forgottenUntil,
      feeds: NO_FEEDS,
    }))
  }

  #evict(name: string): void {
    const { feeds, timeline } = this.#topics.get(name)!
    if (feeds.size > 0 || this.#idle.has(name) || this.#awaited.has(name)) return
    this.#topics.delete(name)
    if (this.#options.hasLatePeers) this.#forgottenUntil = Math.max(this.#forgottenUntil, timeline.lastAt)
  }

  #subscribe(link: TopicLink, name: string, id: number, ageMs: number): void {
    if (link.feeds.size >= MAX_TOPICS_PER_PEER)
      throw new LimitExceeded('MAX_TOPICS_PER_PEER', `${link.peer.name} already receives ${link.feeds.size} topics`)
    const topic = this.#topic(name)
    if (topic.feeds === NO_FEEDS) topic.feeds = new Map()
    topic.feeds.set(link, link.add(topic, id, ageMs > 0, this.#options.kept?.of(name)))
    this.#idle.delete(name)
    this.#options.onSubscribe?.(name)
  }

  #unsubscribe(link: TopicLink, feed: Feed): void {
    const name = feed.sequence.topic
    const topic = this.#topic(name)
    link.remove(feed)
    topic.feeds.delete(link)
    if (topic.feeds.size === 0) {
      topic.feeds = NO_FEEDS
      this.#idle.add(name)
    }
    this.#options.onUnsubscribe?.(name)
  }
}
