import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { PatternRegistry, TopicStats } from '../../telemetry/pattern-stats.ts'
import type { Batch, Messages } from './batch.ts'
import { IdleKeys } from './idle-keys.ts'
import { ReadTurns } from './read-turns.ts'
import { type TopicSubscribeOptions, TopicSubscription } from './subscription.ts'

class LocalTopic {
  readonly name: string
  readonly subscriptions = new Set<TopicSubscription>()
  readonly unregister: () => void
  published = 0
  delivered = 0
  lost = 0

  constructor(name: string, patterns: PatternRegistry) {
    this.name = name
    this.unregister = patterns.add(() => this.#figures())
  }

  #figures(): TopicStats {
    const { name, subscriptions, published, delivered, lost } = this
    const queued = subscriptions.values().reduce((sum, subscription) => sum + subscription.queued, 0)
    return { kind: 'topic', name, subscribers: subscriptions.size, queued, published, delivered, lost }
  }
}

/** The topics that one actor uses, with their subscriptions and counters. */
export class LocalTopics {
  readonly #patterns: PatternRegistry
  readonly #topics = new Map<string, LocalTopic>()
  readonly #readTurns = new ReadTurns()
  readonly #idle = new IdleKeys((name) => {
    this.#topics.get(name)?.unregister()
    this.#topics.delete(name)
  })

  constructor(patterns: PatternRegistry) {
    this.#patterns = patterns
  }

  /** Creates the entry if there is none. */
  get(name: string): LocalTopic {
    let topic = this.#topics.get(name)
    if (topic === undefined) {
      topic = new LocalTopic(name, this.#patterns)
      this.#topics.set(name, topic)
      this.#idle.add(name)
    }
    return topic
  }

  /** Adds a subscription, which the cancel of any of the scopes closes. */
  subscribe(
    name: string,
    options: TopicSubscribeOptions,
    scopes: readonly CancelScope[],
    onClose: () => void,
    relay?: (batch: Batch) => Messages,
  ): TopicSubscription {
    const topic = this.get(name)
    const remove = (): void => {
      topic.subscriptions.delete(subscription)
      if (topic.subscriptions.size === 0) this.#idle.add(name)
      onClose()
    }
    const subscription = new TopicSubscription(topic, options, this.#readTurns, remove, relay)
    topic.subscriptions.add(subscription)
    this.#idle.delete(name)
    for (const scope of scopes) subscription.reader.closeWith(scope)
    return subscription
  }

  deliver(name: string, item: Batch | number): void {
    for (const subscription of this.#topics.get(name)?.subscriptions ?? []) subscription.push(item)
  }
}
