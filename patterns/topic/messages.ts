// What actors send each other for topics; see docs/internals/protocol.md. A position counts one sender's messages on one topic.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import { type Batch, isBatch } from './batch.ts'
import { isTopicName } from './topic-name.ts'

export type Publication = readonly [topic: string, batch: Batch]

/** A peer has wanted a topic for `ageMs`, or, with null, no longer wants it. A later interest has a higher id. */
export type Interest = readonly [topic: string, id: number, ageMs: number | null]

export type NumberedBatch = readonly [position: number, batch: Batch]

/**
 * Whether messages before a delivery's `start` may be owed. `late`: the interest arrived after `subscribe()` had
 * resolved. `assumed`: it was sent in time, but may have been held up.
 */
export type StartKind = (typeof START_KINDS)[number]
const START_KINDS = ['final', 'assumed', 'late'] as const

/** The next position; null if the interest has ended; or the interest's age, which asks for a final `start`. */
export type Receipt = number | null | readonly [ageMs: number]

export type Delivery = readonly [
  topic: string,
  interestId: number,
  /** Changes when the sender counts from 0 again. */
  epoch: number,
  /** Where a receiver starts that has no position yet. */
  start: number,
  /** The sender no longer has earlier messages. */
  oldest: number,
  /** The position after the sender's newest message. */
  end: number,
  batches: readonly NumberedBatch[],
  startKind: StartKind,
  /** Whether messages were lost that nobody could count. */
  hasUncountedLoss?: boolean,
]

export type Gossiped = readonly [sender: string, epoch: number, position: number, batch: Batch, forward: boolean]

export type PublisherAnswer = readonly [subscribes: boolean, neighbours: readonly string[]]

/** The roots for which a flush has stopped waiting, because they may be dead. It has no names, because pages get it too. */
export interface FlushReport {
  /** Those that subscribe. */
  readonly unconfirmed: number
  /** Those that could not be asked whether they subscribe to a new topic. */
  readonly unasked: number
}

function reader<T>(what: string, shape: v.Shape<unknown>): (value: unknown) => T {
  return (value) => {
    if (v.fits(shape, value)) return value as T
    throw new InvalidArgument(`received malformed topic ${what}`)
  }
}

const { count } = v
const topic = v.matching('a topic', isTopicName)
const batch = v.matching('a batch', isBatch)
const delivery = v.tuple({
  topic,
  interestId: count,
  epoch: count,
  start: count,
  oldest: count,
  end: count,
  batches: v.list(v.tuple({ position: count, batch })),
  startKind: v.oneOf(...START_KINDS),
})
const interest = v.tuple({ topic, id: count, ageMs: v.nullable(count) })
const age = v.tuple({ ageMs: count })
const receipt = v.nullable(v.lazy((value) => (Array.isArray(value) ? age : count)))
const gossiped = v.tuple({ sender: v.string, epoch: count, position: count, batch, forward: v.boolean })
const publisherAnswer = v.tuple({ subscribes: v.boolean, neighbours: v.list(v.string) })

export const readPublications = reader<readonly Publication[]>('publications', v.list(v.tuple({ topic, batch })))
export const readInterests = reader<readonly Interest[]>('interests', v.list(interest))
export const readDeliveries = reader<readonly Delivery[]>('deliveries', v.list(delivery))
export const readReceipts = reader<readonly Receipt[]>('receipts', v.list(receipt))
export const readPublisherAnswer = reader<PublisherAnswer>('answer', publisherAnswer)
export const readGossiped = reader<Gossiped>('gossip', gossiped)
