import { countOf } from './batch.ts'
import type { Queued } from './link.ts'

/**
 * Messages on new topics that are kept while their subscribers are being found. Beyond that, publishers wait.
 * @limit Internal
 */
const MAX_KEPT_TOPIC_BYTES = 8 * 1024 * 1024
/** The same for the number of new topics. @limit Internal */
// It is below the number of topics that a root keeps counting.
const MAX_KEPT_TOPICS = 10_000

/** The first batches of new topics, which a root keeps until it knows all their subscribers. */
export class KeptBatches {
  readonly #topics = new Map<string, Queued[]>()
  #weight = 0
  #messages = 0

  get messages(): number {
    return this.#messages
  }

  get isFull(): boolean {
    return this.#weight >= MAX_KEPT_TOPIC_BYTES || this.#topics.size >= MAX_KEPT_TOPICS
  }

  topics(): string[] {
    return [...this.#topics.keys()]
  }

  /** Starts to keep a topic's batches. */
  open(topic: string): void {
    if (!this.#topics.has(topic)) this.#topics.set(topic, [])
  }

  /** Keeps a batch if its topic is open. */
  add(topic: string, queued: Queued): void {
    const batches = this.#topics.get(topic)
    if (batches === undefined) return
    batches.push(queued)
    this.#weight += queued.weight
    this.#messages += countOf(queued.numbered[1])
  }

  of(topic: string): readonly Queued[] | undefined {
    return this.#topics.get(topic)
  }

  release(topic: string): void {
    for (const { weight, numbered } of this.#topics.get(topic) ?? []) {
      this.#weight -= weight
      this.#messages -= countOf(numbered[1])
    }
    this.#topics.delete(topic)
  }
}
