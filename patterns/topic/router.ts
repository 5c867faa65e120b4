import type { Inbound } from './inbound.ts'
import type { FlushReport, Interest, Publication, Receipt } from './messages.ts'

/** Connects an actor's topics to the mesh. A child's router talks only to its root. */
export interface Router {
  /** The topics that this actor wants. */
  readonly inbound: Inbound
  /** The most messages that another root has yet to confirm. */
  readonly unconfirmed: number
  /** Sends batches to all subscribers. Resolves when there is room for more. */
  publish(publications: readonly Publication[], publisher: string): Promise<void>
  /** The weight that a topic's slowest link takes at once. Only a root knows it. */
  windowOf?(topic: string): number
  /** Waits until the peers have what one actor has published, or all that is queued. @throws `NOT_DELIVERED` */
  flush(publisher?: string): Promise<FlushReport | void>
  /** Serves the built-in `topicInterest`. */
  onInterest(peer: string, role: unknown, interests: unknown): Promise<readonly Interest[] | null>
  /** Sends a root the interests in the topics that it publishes. Returns whether there are any. Only a root does. */
  onPublisher?(peer: string): Promise<boolean>
  /** Serves the built-in `topicMissingRoutes`. Only a root does. */
  explainMissingPublishers?(topic: string): string[]
  /** Serves the built-in `topicRefused`. */
  onRefused(peer: string, right: unknown, message: unknown): void
  /** Serves the built-in `topicDeliver`. */
  onDeliver(peer: string, deliveries: unknown): Promise<Receipt[]>
}
