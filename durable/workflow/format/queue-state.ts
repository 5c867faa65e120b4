// The stored format of a queue. The runs that wait or hold a slot are not listed here, but found by their fields.
import { QUEUE_PREFIX } from '../../kind/run-names.ts'

export const WINDOW_KEY = `${QUEUE_PREFIX}.window`
export const PAUSES_KEY = `${QUEUE_PREFIX}.pauses`

/** A request that may have got a slot, although its run is not known to be running, or to have spent its token. */
export type WindowEntry = readonly [key: string, id: string, tenantOfToken?: string]

/** A step that has counted against the rates. `at` is in milliseconds since 1970. */
export type SpentToken = readonly [tenant: string, at: number]

export interface StoredWindow {
  /** Names the dispatcher. */
  readonly epoch: string
  readonly entries: readonly WindowEntry[]
  /** The key of the tenant that has had the last turn. Release 0.6.0 stores none. */
  readonly lastTenant?: string | undefined
  /** The log of spent tokens, by the store's clock: these pages of the row, and then `tail`. */
  readonly firstPage: number
  readonly endPage: number
  readonly tail: readonly SpentToken[]
}

export interface StoredPauses {
  readonly isAll: boolean
  readonly tenants: readonly string[]
}

/** What is still used of a tenant's queue of release 0.5.0. */
export interface OldQueue {
  holders: (readonly [key: string, id: string])[]
  readonly begun: readonly (readonly [at: number, count: number])[]
}

/** The argument of that release's `$enqueue`. */
export type OldRequest = readonly [key: string, id: string, ticket: number, isNew: boolean]

/** A row of a queue. It also has the unused fields of a `new` run, because a kind has only one initial state. */
export interface QueueState {
  readonly greenroomRun: 1
  window?: StoredWindow
  pauses?: StoredPauses | undefined
  /** Both are in a tenant's row. */
  fence?: string
  queue?: OldQueue
}
