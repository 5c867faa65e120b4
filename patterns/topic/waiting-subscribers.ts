import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { listsTopic, MAX_ADVERTISED_TOPICS } from './topic-hashes.ts'

/**
 * The roots that may subscribe to this tree's topics, but could not send their interests. Such a root lists the topics
 * under `awaits` in its record, which gossip brings here without a route.
 */
export class WaitingSubscribers {
  readonly #discovery: Discovery
  /** The roots whose records have `awaits`. */
  readonly #advertised = new Set<string>()
  /** The roots that have told a search of a subscription. Their `awaits` may be on its way. */
  readonly #found = new Set<string>()
  /** The topics of each publisher in this tree. `true` stands for any topic. */
  readonly #topics = new Map<string, Set<string> | true>()

  constructor(discovery: Discovery) {
    this.#discovery = discovery
  }

  addPublication(publisher: string, topic: string): void {
    const topics = this.#topics.get(publisher) ?? new Set<string>()
    if (topics === true || topics.has(topic)) return
    this.#topics.set(publisher, topics.size >= MAX_ADVERTISED_TOPICS || topics.add(topic))
  }

  /** Call it with each new version of another root's record. */
  update({ peerId, adverts }: ActorRecord): void {
    if (adverts?.awaits === undefined) return void this.#advertised.delete(peerId)
    this.#advertised.add(peerId)
    this.#found.delete(peerId)
  }

  /** Call it before a root that a search has found is asked for its interests. */
  expect(peerId: string): void {
    if (!this.#advertised.has(peerId)) this.#found.add(peerId)
  }

  /** Call it when a root's interests have arrived. */
  heardFrom(peerId: string): void {
    this.#found.delete(peerId)
  }

  forget(peerId: string): void {
    this.#advertised.delete(peerId)
    this.#found.delete(peerId)
    this.#topics.delete(peerId)
  }

  /** The roots that wait for a topic of one publisher, or of any. */
  of(publisher?: string): string[] {
    if (this.#found.size + this.#advertised.size === 0) return []
    const published = publisher === undefined ? [...this.#topics.values()] : [this.#topics.get(publisher)]
    const topicSets = published.filter((topics) => topics !== undefined)
    if (topicSets.length === 0) return []
    const waiting = this.#advertised.values().filter((id) => topicSets.some((topics) => this.#awaitsAny(id, topics)))
    return [...this.#found, ...waiting]
  }

  #awaitsAny(peerId: string, topics: ReadonlySet<string> | true): boolean {
    const awaits = this.#discovery.state.registry.get(peerId)?.adverts?.awaits
    return awaits !== undefined && (topics === true || topics.values().some((topic) => listsTopic(awaits, topic)))
  }
}
