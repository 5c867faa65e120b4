// What the owners of a kind tell each other.
import * as v from '../../../node/input/shapes.ts'
import { SHARDS } from './kind.ts'

/**
 * An owner's part in a shard.
 *
 * - `claiming`: it has asked the arbiter.
 * - `waiting`: it is in the arbiter's line.
 * - `taking`: it holds the claim, and collects the state.
 * - `closing`: it refuses calls, and closes the keys.
 */
export type Phase = 'free' | 'claiming' | 'waiting' | 'taking' | 'open' | 'closing'

/** All that the others need to know of an owner. It replaces each report with a lower `serial`. */
export interface Report {
  readonly serial: number
  /** The number of its migrations. */
  readonly version: number
  /** Its name and host. */
  readonly label: string
  /** Only a `ready` owner gets shards. A `stopping` one cannot wait for the arbiter, so its heirs take its parcels now. */
  readonly status: 'starting' | 'ready' | 'draining' | 'stopping'
  readonly shards: readonly ShardReport[]
}

export interface ShardReport {
  readonly phase: Phase
  /** The `order` of a held claim's token. */
  readonly token: string | null
  /** Also set while it makes one. */
  readonly hasParcel: boolean
}

export interface ClosedKey {
  readonly key: string
  /** The encoded result of `close`, and the version of that code. */
  readonly bytes: Uint8Array
  readonly version: number
  /** Whether the next holder opens it at once. */
  readonly wasOpen: boolean
}

/** A shard's keys, as the holder of `token` has left them. */
export interface Parcel {
  readonly token: string
  readonly lostAt: number | null
  readonly keys: readonly ClosedKey[]
}

/** What an owner knows of a shard's past, for its new holder. */
export interface Offer {
  /** The last token that it knows before the new holder's. */
  readonly prior: string | null
  readonly parcel: Parcel | null
  /** Whether the parcel was handed over in order, and nobody can have served the shard since. */
  readonly isWhole: boolean
}

export interface ReportAnswer {
  readonly report: Report
  /** It leaves out the shards that do not fit, which are then asked for again. */
  readonly offers: readonly { readonly index: number; readonly offer: Offer }[]
}

const shard = v.integer(0, SHARDS - 1)
const token = v.text(1, 256)
const phase = v.oneOf('free', 'claiming', 'waiting', 'taking', 'open', 'closing')
const closedKey = v.object({ key: v.string, bytes: v.bytes(1, Infinity), version: v.count, wasOpen: v.boolean })
const parcel = v.object({ token, lostAt: v.nullable(v.number), keys: v.list(closedKey) })
const offer = v.object({ prior: v.nullable(token), parcel: v.nullable(parcel), isWhole: v.boolean })

export const WANTED: v.Shape<readonly number[]> = v.list(shard, SHARDS)

export const REPORT: v.Shape<Report> = v.object({
  serial: v.count,
  version: v.count,
  label: v.text(1, 1_024),
  status: v.oneOf('starting', 'ready', 'draining', 'stopping'),
  shards: v.list(v.object({ phase, token: v.nullable(token), hasParcel: v.boolean }), SHARDS, SHARDS),
})

export const REPORT_ANSWER: v.Shape<ReportAnswer> = v.object({
  report: REPORT,
  offers: v.list(v.object({ index: shard, offer }), SHARDS),
})
