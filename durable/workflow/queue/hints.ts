// What the replicas of a workflow tell each other about its queue. Hints are never stored, and a lost hint costs only time.
import { InvalidArgument } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import type { StartOrder } from '../../kind/run-requests.ts'
import { isTenantKey } from '../format/placement.ts'
import type { SlotRequest, TokenGrant } from '../format/slot-request.ts'

/** Hints in one request. */
export const MAX_SENT_HINTS = 1_000

/** Grants a slot to a worker. `assumedCapacity` is the worker's capacity as the dispatcher knows it. */
export type Take = readonly [type: 'take', key: string, id: string, grant: TokenGrant, assumedCapacity: number]

/** A hint for the dispatcher. */
export type Report =
  /** A run is stored as queued. */
  | readonly [type: 'queued', request: SlotRequest]
  /** A start has queued no run, so its caller's next start must not wait for it. */
  | readonly [type: 'passed', order: StartOrder]
  /** The run is stored as running, and has spent its token if it had one. */
  | readonly [type: 'begun', id: string]
  /** A run has given up its slot, or its request for a slot. */
  | readonly [type: 'free', id: string, isTokenUnused: boolean]
  /** The last release reports a tenant's stored row. It is ignored, because a takeover reads all those rows. */
  | readonly [type: 'tenant', tenant: string]
  /** The sender's capacity has grown. */
  | readonly [type: 'room']
  /** Hints may have been lost. */
  | readonly [type: 'missed']

export type Hint =
  | Report
  | Take
  /** Asks a run's driver to pause between commits, because the sender's writes to this run keep conflicting. */
  | readonly [type: 'yield', key: string]
  /** The stored pauses have changed. */
  | readonly [type: 'pauses']

export interface QueueNews {
  readonly workflow: string
  /** The sender's capacity: the number of slots that it can hold, including those that it holds now. */
  readonly room: number
  readonly hints: readonly Hint[]
}

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string' && value.length <= 1_024 && value.isWellFormed()
const isFlag: Check = (value) => typeof value === 'boolean'
const isTenant: Check = (value) => isText(value) && isTenantKey(value as string)
const isOrder: Check = (value) => Array.isArray(value) && Number.isFinite(value[0]) && Number.isFinite(value[1] ?? 0)

const ARGUMENTS: Readonly<Record<Hint[0], readonly Check[]>> = {
  queued: [isRequest],
  passed: [isOrder],
  begun: [isText],
  free: [isText, isFlag],
  tenant: [isTenant],
  room: [],
  missed: [],
  take: [isText, isText, isText, Number.isFinite],
  yield: [isText],
  pauses: [],
}

const NEWS: v.Shape<QueueNews> = v.object({
  workflow: v.text(1, 64),
  room: v.count,
  hints: v.list(v.matching<Hint>('a hint', isHint), MAX_SENT_HINTS),
})

/** @throws InvalidArgument */
export function readQueueNews(sent: unknown): QueueNews {
  return v.read(NEWS, sent, (why) => new InvalidArgument(`news of a queue are malformed: ${why}`))
}

function isHint(sent: unknown): boolean {
  if (!Array.isArray(sent) || !Object.hasOwn(ARGUMENTS, sent[0] as string)) return false
  return ARGUMENTS[sent[0] as Hint[0]].every((check, at) => check(sent[at + 1]))
}

function isRequest(sent: unknown): boolean {
  const { key, id, tenant, priority, ticket, after, needsToken, misfits } = Object(sent) as Record<string, unknown>
  const isNamed = isText(key) && isText(id) && isTenant(tenant)
  const isRanked = Number.isFinite(priority) && isOrder([ticket, after])
  return isNamed && isRanked && isFlag(needsToken) && Array.isArray(misfits)
}
