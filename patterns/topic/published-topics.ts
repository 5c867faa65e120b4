import type { ActorRecord } from '../../discovery/records/record.ts'
import { areaLog, warnOfSlowness } from '../../node/actor/log.ts'
import { Condition } from '../../node/async/condition.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { KeptBatches } from './kept-batches.ts'
import { SubscriberSearch } from './subscriber-search.ts'
import { hashesOf } from './topic-hashes.ts'

/**
 * The topics that a tree has published. Its root lists them in its record, so that subscribers call only their
 * publishers.
 *
 * Gossip cannot say when a record has arrived. So for each new topic the root also takes its record to every other
 * root, and keeps the topic's messages until all have answered.
 */
export class PublishedTopics {
  readonly kept = new KeptBatches()
  readonly #runtime: ActorRuntime
  readonly #scope: CancelScope
  readonly #askInterests: (peerId: string) => Promise<void>
  /** The topics that every root knows of. */
  #announced: Set<string> | 'all' = new Set()
  /** The roots that have not answered the last search, and have been warned of. */
  #silent = new Set<string>()
  readonly #progress = new Condition()
  #isAnnouncing = false

  constructor(runtime: ActorRuntime, scope: CancelScope, askInterests: (peerId: string) => Promise<void>) {
    this.#runtime = runtime
    this.#scope = scope
    this.#askInterests = askInterests
  }

  get topics(): ReadonlySet<string> | 'all' {
    return this.#announced === 'all' ? 'all' : this.#announced.union(new Set(this.kept.topics()))
  }

  /** Call it before each batch is sent. */
  add(topic: string): void {
    if (this.#announced === 'all' || this.#announced.has(topic)) return
    this.kept.open(topic)
    if (this.#isAnnouncing) return
    this.#isAnnouncing = true
    // Topics that are first published together share a search.
    queueMicrotask(() => void this.#scope.run(async () => await this.#announceAll()))
  }

  /** Waits until the subscribers of the topics so far are known, except those in silent roots. Returns the number of those roots. */
  async announced(): Promise<number> {
    const topics = this.kept.topics()
    for (const topic of topics) await this.#progress.until(() => this.kept.of(topic) === undefined)
    return topics.length === 0 ? 0 : this.#silent.size
  }

  forget(peerId: string): void {
    this.#silent.delete(peerId)
  }

  async #announceAll(): Promise<void> {
    for (let topics = this.kept.topics(); topics.length > 0; topics = this.kept.topics()) {
      if (this.#announced !== 'all') await this.#announce(new Set([...this.#announced, ...topics]))
      for (const topic of topics) this.kept.release(topic)
      this.#progress.notify()
    }
    this.#isAnnouncing = false
  }

  async #announce(topics: Set<string>): Promise<void> {
    const publishes = hashesOf(topics)
    this.#runtime.discovery.advertise({ publishes })
    const search = new SubscriberSearch(this.#runtime, this.#askInterests)
    const roots = [...this.#runtime.discovery.state.registry.roots()]
    this.#warnOfSilence(await search.run(), roots)
    this.#announced = publishes === true ? 'all' : topics
  }

  #warnOfSilence(failures: ReadonlyMap<string, unknown>, earlierRoots: readonly ActorRecord[]): void {
    const { registry } = this.#runtime.discovery.state
    const warned = this.#silent
    this.#silent = new Set()
    for (const [peerId, error] of failures) {
      // A root that was declared dead meanwhile may only be cut off.
      const root = registry.get(peerId) ?? earlierRoots.find((one) => one.peerId === peerId)
      if (root === undefined || registry.tombstone(peerId)?.state === 'left') continue
      this.#silent.add(peerId)
      if (warned.has(peerId) || this.#scope.cancelled) continue
      warnOfSlowness('actor', `${root.name} does not answer: topic messages to its tree may be lost until it does`)
      areaLog('actor').debug(`${root.name} was not told of a new topic: ${describeError(error)}`)
    }
  }
}
