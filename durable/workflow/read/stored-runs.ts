// Counts and lists the runs of a workflow without its code. It uses the fields that every run has, and reads the rows that
// lack them. A stored start counts as a queued run.
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { readDeclaration } from '../../fields/declaration.ts'
import { readQuery } from '../../fields/read-query.ts'
import { loadRows } from '../../fields/stale-rows.ts'
import { canQuery } from '../../fields/upkeep.ts'
import type { RunStatus, STARTED_STATUSES } from '../../kind/run-state.ts'
import { SEND_PREFIX, splitPath, STORE_PAGE } from '../../store/format.ts'
import { RUN_INDEXES } from '../../store/index-use.ts'
import { type FoundRow, isFullPage } from '../../store/match-rows.ts'
import { listPages, loadEach } from '../../store/paging.ts'
import type { StoreQuery } from '../../store/store-queries.ts'
import type { Store, StoredRow } from '../../store/store.ts'
import { decodeRun } from '../format/local-calls.ts'
import { readRun } from '../format/read-run.ts'
import type { FoundRun } from '../format/run-finder.ts'
import { pagesWithStarts, startOf } from './stored-start.ts'

/** Where no index helps, this many rows of a workflow are read, and as many of its due timers. @limit Internal */
const MAX_SCANNED = 100_000

export type StartedStatus = (typeof STARTED_STATUSES)[number]

export interface RunCounts<Status extends RunStatus> {
  readonly counts: Record<Status, number>
  /** Set if there was too much to read, so that the counts may be too low. */
  readonly isPartial: boolean
}

interface Search {
  readonly statuses: readonly RunStatus[]
  readonly prefix?: string
  /** By the time of the start. */
  readonly order: 'asc' | 'desc'
  readonly limit: number
}

/** One snapshot of the workflow's index. It is empty if the store has no fields for the workflow. */
interface IndexPage {
  readonly version?: number
  readonly rows?: readonly FoundRow[]
  /** The paths of the rows that lack fields. Undefined if they are too many to list. */
  readonly stale?: readonly string[]
}

/** Asks only for the stale rows. */
const NO_RUNS: Search = { statuses: ['stuck'], order: 'asc', limit: 0 }

/** One reading of a workflow's runs. Each method throws StoreFailed. */
export class StoredRuns {
  /** Set once there was too much to read. */
  isPartial: boolean = false
  readonly #store: Store
  readonly #workflow: string
  #starts: Promise<Map<string, number>> | undefined

  constructor(store: Store, workflow: string) {
    this.#store = store
    this.#workflow = workflow
  }

  async count<Status extends RunStatus>(statuses: readonly Status[]): Promise<RunCounts<Status>> {
    const { version, stale } = await this.#readIndex(NO_RUNS)
    const read = new Map<RunStatus, number>()
    for await (const { state } of this.#unindexed(stale)) {
      const { status } = decodeRun(state)
      read.set(status, (read.get(status) ?? 0) + 1)
    }
    const counts = {} as Record<Status, number>
    for (const status of statuses) {
      const search = { ...NO_RUNS, statuses: [status] }
      const indexed = version === undefined ? 0 : (await this.#store.countByFields!(this.#query(version, search))).count
      const others = read.get(status) ?? 0
      const starts = status === 'queued' ? (await this.starts()).size : 0
      // Without a list of stale rows, the scan has counted the indexed rows too.
      counts[status] = starts + (stale === undefined ? Math.max(indexed, others) : indexed + others)
    }
    return { counts, isPartial: this.isPartial }
  }

  /** Yields matching runs in no order, among them the first `limit`. A run may come twice. */
  async *candidates(search: Search): AsyncGenerator<FoundRun> {
    const { statuses, prefix = '' } = search
    const { version, stale } = await this.#readIndex(NO_RUNS)
    const indexed =
      version === undefined ? [] : statuses.map((status) => this.#indexed(version, { ...search, statuses: [status] }))
    for (const rows of [...indexed, this.#unindexed(stale)]) {
      for await (const row of rows) {
        const found = asFoundRun(row)
        if (statuses.includes(found.run.status) && found.key.startsWith(prefix)) yield found
      }
    }
  }

  /** Yields every run with one of these statuses, however long that takes. Other runs may come too, and some twice. */
  async *all(statuses: readonly RunStatus[]): AsyncGenerator<FoundRun> {
    // One query for all statuses misses no run that changes its status meanwhile.
    const search: Search = { statuses, order: 'desc', limit: Infinity }
    const { version, rows = [], stale } = await this.#readIndex(search)
    for await (const row of this.#unindexed(stale, Infinity)) yield asFoundRun(row)
    if (stale === undefined || rows.length === 0) return
    yield* rows.map(asFoundRun)
    for await (const row of this.#indexed(version!, search, rows.at(-1))) yield asFoundRun(row)
  }

  /** Since when the oldest queued run has waited, or Infinity. */
  async firstQueuedAt(): Promise<number> {
    let first = (await this.starts()).values().reduce((a, b) => Math.min(a, b), Infinity)
    for await (const { run } of this.candidates({ statuses: ['queued'], order: 'asc', limit: STORE_PAGE }))
      first = Math.min(first, readRun(run).queuedAt)
    return first
  }

  /** The times of the stored starts, by path. */
  async starts(): Promise<ReadonlyMap<string, number>> {
    this.#starts ??= this.#readStarts()
    return await this.#starts
  }

  async #readStarts(): Promise<Map<string, number>> {
    const starts = new Map<string, number>()
    let scanned = 0
    for await (const page of pagesWithStarts(this.#store, this.#workflow)) {
      if (this.#isOverLimit(scanned)) break
      scanned += page.length
      const sends = page.flatMap(({ path, name }) => (name.startsWith(SEND_PREFIX) ? { path, timer: name } : []))
      for await (const { timer, state } of loadEach(this.#store, sends)) {
        const start = timer && startOf(timer, decodeRun(state))
        if (start !== undefined) starts.set(timer!.path, start.at)
      }
    }
    return starts
  }

  async #readIndex(search: Search): Promise<IndexPage> {
    const { declaration } = await readDeclaration(this.#store, this.#workflow)
    if (declaration === undefined || !canQuery(this.#store)) return {}
    const { version } = declaration
    const { rows, stale } = await this.#store.queryByFields!(this.#query(version, search))
    return stale.length < STORE_PAGE ? { version, rows, stale } : { version }
  }

  async *#indexed(version: number, search: Search, after?: FoundRow): AsyncGenerator<StoredRow> {
    let query = { ...this.#query(version, search), after }
    for (let left = search.limit; left > 0;) {
      await currentScope().checkpoint()
      const limit = Math.min(left, STORE_PAGE)
      const { rows } = await this.#store.queryByFields!({ ...query, limit })
      yield* rows
      left = isFullPage(rows, limit) ? left - rows.length : 0
      query = { ...query, after: rows.at(-1) }
    }
  }

  /** Yields the stale rows. Without their list, it scans all rows of the workflow. */
  async *#unindexed(stale: readonly string[] | undefined, maxScanned = MAX_SCANNED): AsyncGenerator<StoredRow> {
    if (stale !== undefined) return yield* loadRows(this.#store, stale)
    let scanned = 0
    for await (const rows of listPages(this.#store, `${this.#workflow}/`)) {
      if (this.#isOverLimit(scanned, maxScanned)) return
      await currentScope().checkpoint()
      yield* rows
      scanned += rows.length
    }
  }

  #isOverLimit(scanned: number, maxScanned = MAX_SCANNED): boolean {
    this.isPartial ||= scanned >= maxScanned
    return scanned >= maxScanned
  }

  #query(version: number, { statuses, prefix = '', order, limit }: Search): StoreQuery {
    const where = { status: { in: statuses } }
    const query = readQuery(this.#workflow, { prefix, where, orderBy: { startedAt: order } })
    return { ...query, version, acceptsAnyVersion: true, index: RUN_INDEXES[0], limit: Math.min(limit, STORE_PAGE) }
  }
}

function asFoundRun({ path, state }: StoredRow): FoundRun {
  return { key: splitPath(path).key, run: decodeRun(state) }
}
