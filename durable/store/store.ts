// What entities need of a database. docs/internals/store-format.md describes how the built-in stores keep it.
import { GreenroomError } from '../../node/errors/errors.ts'
import type { FieldLayout, IndexingOptions, StoredFields, StoreFilter, StoreQuery, TextRange } from './store-queries.ts'

/**
 * The durable storage of entities. All text is well formed and has no NUL, and is ordered by its UTF-8 bytes. Times are
 * milliseconds since 1970. Every method rejects with {@link StoreFailed} within a bounded time.
 */
export interface Store extends AsyncDisposable {
  /** 1 to 64 letters, digits, `-` or `_`. It is chosen at random with the data, and stored with it. */
  readonly id: string
  /** Names the store in messages. It has no password. */
  readonly location: string
  /**
   * Returns one result for each request, in order. To bound the size of its answer, it may return only the first
   * results, but at least one. The parts of a result come from one snapshot, and are as durable as a commit.
   */
  load(wanted: readonly StoreRequest[]): Promise<StoreResult[]>
  /**
   * Applies each write whole or not at all, and returns the paths of those that it applied. They are durable by then.
   * A path occurs at most once. After a rejection, any of them may have been applied.
   */
  commit(writes: readonly StoreWrite[]): Promise<string[]>
  /**
   * Optional. True if commits wait for each other, as in SQLite. A replica then gathers all waiting calls into one commit.
   * Default: false, so a busy replica runs two smaller commits at a time.
   */
  readonly hasSingleWriter?: boolean | undefined
  /**
   * Optional. Returns a stamp that differs from the previous one if any handle has written or deleted a row since then.
   * It may also change for other reasons. A replica with watches asks each second, and polls no rows while the stamp
   * stays the same.
   */
  changeStamp?(): Promise<string>
  /**
   * Optional. Returns the time on the database's own clock. A replica whose clock is far from it runs no timers. Leave it
   * out if the store is on the replicas' machine.
   */
  time?(): Promise<number>
  /** Returns the first 1,000 timers of these kinds with `due <= until`, ordered by `due` and `id`. */
  due(kinds: readonly string[], until: number, after?: Pick<StoredTimer, 'due' | 'id'>): Promise<TimerEntry[]>
  /** Returns up to 1,000 timers of these kinds with `attempts > 0`. */
  failing(kinds: readonly string[]): Promise<TimerEntry[]>
  /** Sets a timer's `due`, `attempts` and `error`, unless it is gone or has another `id` by now. */
  postpone(timer: TimerEntry): Promise<void>
  /**
   * Optional. Like `postpone` for several timers, but changes each only if it still equals `from`, and returns the ids
   * of those. Without it, replicas use `load` and `postpone`, which is slower and lets two of them begin the same
   * attempt.
   *
   * @param swaps if one has a `body`, the stored body must equal it too. That keeps a peer from making up a send.
   * @param mustSync false if a crash of the store may lose these changes. The timers themselves must be durable.
   */
  swapTimers?(
    swaps: readonly { readonly from: TimerEntry; readonly to: TimerEntry; readonly body?: Uint8Array | undefined }[],
    mustSync: boolean,
  ): Promise<string[]>
  /**
   * Returns the first rows whose paths begin with `prefix` and come after the path `after`, in order. A page has at
   * most 1,000 rows, and ends with the row that passes 4 MiB. Only an empty page means the end.
   */
  list(prefix: string, after?: string): Promise<StoredRow[]>
  /**
   * Deletes up to 5,000 receipts with `expires <= before`, the oldest first. In the same transaction it raises `purged`
   * to the highest `expires` among them. Returns their number.
   */
  purge(before: number): Promise<number>
  /**
   * Optional; queries need it, `countByFields` and `setFields`. Returns the first rows that a query selects: `limit` of them,
   * unless there are fewer, or one passes 4 MiB and so ends the page.
   *
   * `stale` has the paths of the kind's rows that lack fields of the query's version, whatever its range and conditions:
   * all of them, or any 1,000. It comes from the same snapshot as the rows.
   */
  queryByFields?(query: StoreQuery): Promise<{ rows: (StoredRow & Pick<StoredFields, 'values'>)[]; stale: string[] }>
  /**
   * Optional. Counts the rows that a filter selects, with `stale` as in `queryByFields`. With version 0 the filter has no
   * conditions, all rows in its range count, and none is stale.
   */
  countByFields?(filter: StoreFilter): Promise<{ count: number; stale: string[] }>
  /** Optional. True if `queryByFields` and `countByFields` apply a filter's `not`. Otherwise such queries are refused. */
  readonly supportsNot?: boolean | undefined
  /** Optional. True if `queryByFields` applies a `limit` above 1,000 too. That speeds up long sorts without an index. */
  readonly supportsAnyLimit?: boolean | undefined
  /**
   * Optional. Returns those of some kinds that may have stale rows. Without it, a replica polls with one query for each kind.
   *
   * @param versions the current one of each kind
   */
  staleKinds?(versions: ReadonlyMap<string, number>): Promise<string[]>
  /** Optional. Replaces the fields of the rows that still have these revisions. It may skip a row that is being written. */
  setFields?(
    rows: readonly { readonly path: string; readonly rev: number; readonly fields: StoredFields }[],
  ): Promise<void>
  /**
   * Optional. Creates a kind's indexes, and drops its others, without blocking commits. It alone may take long. Queries
   * must be right before, during and after it, for texts of any length.
   */
  indexFields?(layout: FieldLayout, options?: IndexingOptions): Promise<void>
  /**
   * Optional; `erase` needs it and `eraseResults`. Deletes up to 1,000 timers and sends whose paths are in a range, and
   * returns them.
   */
  eraseTimers?(paths: TextRange): Promise<TimerEntry[]>
  /**
   * Optional. Replaces the result of each receipt whose path is in a range, unless that is empty or `erased` already.
   * It may do a part of this, and return a cursor from which the next call continues.
   *
   * @returns how many it has replaced
   */
  eraseResults?(
    paths: TextRange,
    erased: Uint8Array,
    cursor?: string,
  ): Promise<{ count: number; cursor?: string | undefined }>
}

/** The methods for fields, which all built-in stores have. */
export type FieldStore = Required<
  Pick<Store, 'queryByFields' | 'countByFields' | 'staleKinds' | 'setFields' | 'indexFields'>
>

/** The state of one entity. */
export interface StoredRow {
  /** `kind/key`. */
  readonly path: string
  /** A random integer, 1 to 2^52. */
  readonly rev: number
  /** The number of migrations that the state has had. */
  readonly version: number
  readonly state: Uint8Array
}

/** Shows that a call has committed. `id` and `path` identify it. */
export interface StoredReceipt {
  readonly id: string
  readonly expires: number
  readonly result: Uint8Array
}

/** A timer or a send, without its body. `path` and `name` identify it. */
export interface TimerEntry {
  readonly path: string
  /** `timer:` and the name given to `setTimer`, or `send:` and the id. */
  readonly name: string
  /** Unique. It changes when a timer is set again. */
  readonly id: string
  readonly due: number
  /** How often it has failed. */
  readonly attempts: number
  /** The last failure, or an empty string. While an attempt runs, the text begins with a note that says so. */
  readonly error: string
}

export type TimerSwap = Parameters<NonNullable<Store['swapTimers']>>[0][number]

/** A call that is due later. */
export interface StoredTimer extends TimerEntry {
  /** The encoded array of the function's name, its arguments, and their version unless that is 0. */
  readonly body: Uint8Array
}

/** What to load of one entity. */
export interface StoreRequest {
  readonly path: string
  /** The id of a receipt. */
  readonly id?: string | undefined
  /** The name of a timer. */
  readonly timer?: string | undefined
  /** If the row has this revision, its state is left out. */
  readonly knownRev?: number | undefined
  /** Whether the state may be left out in any case. */
  readonly skipsState?: boolean | undefined
}

/** The answer to a {@link StoreRequest}. Without a row, `rev` and `version` are 0. */
export interface StoreResult {
  readonly rev: number
  readonly version: number
  readonly state: Uint8Array | undefined
  /** The `result` of the receipt. */
  readonly receipt: Uint8Array | undefined
  readonly timer: StoredTimer | undefined
  /** The highest `expires` of any purged receipt, or 0. */
  readonly purged: number
}

/**
 * The changes of one entity. A store refuses them if the row's revision is not `base`, if one of the receipts exists, if
 * one has `expires <= purged`, or if the timer `fired` is not in the store.
 */
export interface StoreWrite {
  readonly path: string
  /** The revision that was read; 0 if there was no row. */
  readonly base: number
  /**
   * The new revision. If it equals `base`, the row stays as it is. Otherwise, 0 deletes the row. The receipts and
   * timers apply in every case.
   */
  readonly rev: number
  readonly version: number
  /** Set unless the row is left or deleted. */
  readonly state: Uint8Array | undefined
  /** The fields of the new state. A write that changes the row without them leaves it with none. */
  readonly fields?: StoredFields | undefined
  readonly receipts: readonly StoredReceipt[]
  /** Whether to delete the timers of this path whose names begin with `timer:`. It does not affect `setTimers`. */
  readonly clearsTimers: boolean
  /** The names of timers of this path to delete. None of them is in `setTimers`. */
  readonly deleteTimers: readonly string[]
  /** Timers to insert or replace. A send has the path of its target. */
  readonly setTimers: readonly StoredTimer[]
  /** The timer or send of this path whose function made these changes, if any. Of several, it is the first. */
  readonly fired?: Pick<TimerEntry, 'name' | 'id'> | undefined
}

/** The store of entities is down, full, damaged or too new. The message names the cure. Code `STORE_FAILED`. */
export class StoreFailed extends GreenroomError {
  /**
   * Whether the failure may end by itself, as with a restart or a lock. Calls are then repeated until their deadline.
   */
  readonly isTransient: boolean

  constructor(message: string, options: ErrorOptions & { readonly isTransient?: boolean } = {}) {
    const { isTransient = false, ...rest } = options
    super('STORE_FAILED', message, rest)
    this.isTransient = isTransient
  }
}
