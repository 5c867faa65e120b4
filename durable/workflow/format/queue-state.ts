// The stored format of a queue. The runs that wait or hold a slot are not listed here, but found by their fields.
import { QUEUE_PREFIX } from '../../kind/run-names.ts'

/** "Window" is the stored name for the dispatcher's row, which has its pending grants and its token log. */
export const WINDOW_KEY = `${QUEUE_PREFIX}.window`
export const PAUSES_KEY = `${QUEUE_PREFIX}.pauses`

/** A slot that may have been sent, while its run is not yet known to be running and to have spent any token. */
export type PendingGrant = readonly [key: string, id: string, tenantOfToken?: string]

/** A step that has counted against the rates. `at` is in milliseconds since 1970. */
export type SpentToken = readonly [tenant: string, at: number]

export interface StoredWindow {
  /** The random id of the dispatcher that may write this row. */
  readonly epoch: string
  readonly entries: readonly PendingGrant[]
  /** The key of the tenant that has had the last turn. */
  readonly lastTenant?: string | undefined
  /** The random id of the dispatcher's last scan for the runs of rivals. While it changes, they do not take over. */
  readonly scan?: string | undefined
  /** The log of spent tokens, by the store's clock: these pages of the row, and then `tail`. */
  readonly firstPage: number
  readonly endPage: number
  readonly tail: readonly SpentToken[]
}

export interface StoredPauses {
  readonly isAll: boolean
  readonly tenants: readonly string[]
}

/** What is read of a tenant's row. Nothing makes such a row: see queue/migrate-tenants.ts. */
interface StoredTenantQueue {
  /** The granted slots. The last release needs this field. */
  readonly holders: readonly unknown[]
  /** The spent tokens. `at` is in milliseconds since 1970. */
  readonly begun: readonly (readonly [at: number, count: number])[]
}

/** A row of a queue. It also has the unused fields of a `new` run, because a kind has only one initial state. */
export interface QueueState {
  readonly greenroomRun: 1
  window?: StoredWindow
  pauses?: StoredPauses | undefined
  queue?: StoredTenantQueue
  /** Set in a tenant's row that stays only for its tokens. */
  isMigrated?: true
}
