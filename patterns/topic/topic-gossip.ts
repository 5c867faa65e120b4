import type { GossipSub, TopicValidatorResult } from '@libp2p/gossipsub'
import { decode, encode } from '../../rpc/codec/codec.ts'
import type { Sequence } from './link.ts'
import { type Gossiped, type NumberedBatch, readGossiped } from './messages.ts'

/**
 * Bytes per second that a root publishes by gossipsub, which caches them for seconds and also carries discovery.
 * @limit Internal
 */
const TOPIC_GOSSIP_BYTES_PER_S = 1024 * 1024
/** The least that a batch counts as, because gossipsub remembers each id for two minutes. */
const MIN_BATCH_BYTES = 4 * 1024
/** Topics that a root receives by gossipsub. Further ones arrive in calls. @limit Internal */
const MAX_GOSSIP_TOPICS = 256
/** A publisher sends to this many roots itself. With more, and half of the mesh, they forward to each other. */
export const DIRECT_ROOTS = 8
/** Milliseconds before an unused topic is left. Gossipsub penalises quick rejoins, which would affect discovery. */
const LINGER_MS = 60_000
const PREFIX = 'greenroom/topic/1/'

/** The class takes these options, which its exported interface leaves out. */
interface GossipWithOptions extends Omit<GossipSub, 'publish'> {
  publish(topic: string, data: Uint8Array, options: { floodPublish: boolean; batchPublish: boolean }): Promise<unknown>
}

/** Carries batches between roots over gossipsub. It promises nothing: links confirm each batch and repeat lost ones. */
export class TopicGossip {
  readonly #gossip: GossipWithOptions
  readonly #self: string
  readonly #countRoots: () => number
  readonly #receive: (topic: string, message: Gossiped) => void
  /** The joined topics. An unused one has the timer that leaves it. */
  readonly #joined = new Map<string, NodeJS.Timeout | undefined>()
  #second = 0
  #spent = 0

  constructor(
    gossip: GossipSub,
    self: string,
    countRoots: () => number,
    receive: (topic: string, message: Gossiped) => void,
  ) {
    this.#gossip = gossip
    this.#self = self
    this.#countRoots = countRoots
    this.#receive = receive
  }

  join(topic: string): void {
    if (!this.#joined.has(topic) && this.#joined.size >= MAX_GOSSIP_TOPICS) return
    clearTimeout(this.#joined.get(topic))
    this.#joined.set(topic, undefined)
    this.#gossip.topicValidators.set(
      PREFIX + topic,
      (_peer, { data }) => this.#validate(topic, data) as TopicValidatorResult,
    )
    this.#gossip.subscribe(PREFIX + topic)
  }

  leave(topic: string): void {
    if (this.#joined.has(topic)) this.#joined.set(topic, setTimeout(() => this.#unsubscribe(topic), LINGER_MS).unref())
  }

  /** Returns false, and sends nothing, if the budget is spent or one of the roots has not joined the topic. */
  publish({ topic, epoch }: Sequence, [position, batch]: NumberedBatch, roots: readonly string[]): boolean {
    const second = Math.floor(performance.now() / 1_000)
    if (second !== this.#second) this.#spent = 0
    this.#second = second
    if (this.#spent >= TOPIC_GOSSIP_BYTES_PER_S) return false
    const joined = new Set(this.#gossip.getSubscribers(PREFIX + topic).map(String))
    if (!roots.every((root) => joined.has(root))) return false
    this.#spent += Math.max(batch.length, MIN_BATCH_BYTES)
    // Subscribers forward only to subscribed neighbours, which a small share of the mesh may lack.
    const forward = joined.size > DIRECT_ROOTS && 2 * joined.size >= this.#countRoots()
    const data = encode([this.#self, epoch, position, batch, forward] satisfies Gossiped)
    this.#gossip.publish(PREFIX + topic, data, { floodPublish: !forward, batchPublish: true }).catch(() => {})
    return true
  }

  close(): void {
    for (const topic of this.#joined.keys()) this.#unsubscribe(topic)
  }

  /** Gossipsub forwards only accepted messages. */
  #validate(topic: string, data: Uint8Array): `${TopicValidatorResult}` {
    let message: Gossiped
    try {
      message = readGossiped(decode(data))
    } catch {
      return 'reject'
    }
    this.#receive(topic, message)
    return message[4] ? 'accept' : 'ignore'
  }

  #unsubscribe(topic: string): void {
    clearTimeout(this.#joined.get(topic))
    this.#joined.delete(topic)
    this.#gossip.topicValidators.delete(PREFIX + topic)
    // The node may have stopped already.
    if (this.#gossip.getTopics().includes(PREFIX + topic)) this.#gossip.unsubscribe(PREFIX + topic)
  }
}
