// What actors send each other for topics; see docs/protocol.md. A position counts one sender's messages on one topic.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isCount } from '../../rpc/wire/protocol.ts'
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
  /** Whether messages were lost that nobody could count. Version 0.2.0 neither sends nor reads it. */
  hasUncountedLoss?: boolean,
]

export type Gossiped = readonly [sender: string, epoch: number, position: number, batch: Batch, forward: boolean]

type Check = (value: unknown) => boolean

function tuple(...fields: Check[]): Check {
  return (value) => Array.isArray(value) && fields.every((check, i) => check(value[i]))
}

function list(check: Check): Check {
  return (value) => Array.isArray(value) && value.findIndex((entry) => !check(entry)) === -1
}

function reader<T>(what: string, check: Check): (value: unknown) => T {
  return (value) => {
    if (check(value)) return value as T
    throw new InvalidArgument(`received malformed topic ${what}`)
  }
}

const isStartKind: Check = (value) => START_KINDS.includes(value as StartKind)
const isCountOrNull: Check = (value) => value === null || isCount(value)

export const readPublications = reader<readonly Publication[]>('publications', list(tuple(isTopicName, isBatch)))
export const readInterests = reader<readonly Interest[]>('interests', list(tuple(isTopicName, isCount, isCountOrNull)))
export const readDeliveries = reader<readonly Delivery[]>(
  'deliveries',
  list(tuple(isTopicName, isCount, isCount, isCount, isCount, isCount, list(tuple(isCount, isBatch)), isStartKind)),
)
export const readReceipts = reader<readonly Receipt[]>(
  'receipts',
  list((value) => isCountOrNull(value) || tuple(isCount)(value)),
)
export const readGossiped = reader<Gossiped>(
  'gossip',
  tuple(
    (sender) => typeof sender === 'string',
    isCount,
    isCount,
    isBatch,
    (forward) => typeof forward === 'boolean',
  ),
)
