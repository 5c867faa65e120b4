import { Finder, QueryRefused } from '../../fields/finder.ts'
import { type Query, readQuery } from '../../fields/read-query.ts'
import { canQuery, type FieldUpkeep } from '../../fields/upkeep.ts'
import { type Kind, kinds } from '../../kind/kind.ts'
import type { EntityQuery } from '../../kind/query-types.ts'
import { pathOf, splitPath, STORE_PAGE } from '../../store/format.ts'
import { compareRows, isSelected, type Position } from '../../store/match-rows.ts'
import { type Store, type StoredRow, StoreFailed } from '../../store/store.ts'
import { decodeRun } from './local-calls.ts'
import type { QueuedRun } from './slot-request.ts'
import type { Run, RunningRun } from './run.ts'

const PAGE_RUNS = 200

export interface FoundRun<Found = Run> {
  readonly key: string
  readonly run: Found
}

/** Finds the rows of runs by their fields. */
export class RunFinder {
  readonly #store: Store
  readonly #upkeeps: ReadonlyMap<string, FieldUpkeep>
  readonly #onQueued: (row: StoredRow) => void

  /** @param onQueued gets the row of each queued run that it finds */
  constructor(store: Store, upkeeps: ReadonlyMap<string, FieldUpkeep>, onQueued: (row: StoredRow) => void) {
    this.#onQueued = onQueued
    this.#store = store
    this.#upkeeps = upkeeps
  }

  /** The workflows that this replica serves. */
  get workflows(): Kind[] {
    return [...this.#upkeeps.keys()].map((name) => kinds.get(name)!)
  }

  /** Whether the store can run queries. If a custom store cannot, the runs' timers find lost drivers, a little later. */
  get canFind(): boolean {
    return canQuery(this.#store)
  }

  /** Yields the queued runs of a range of groups, in order. @throws StoreFailed */
  queued(kind: Kind, group: { gte: string; lt: string }, pageRuns: number): AsyncGenerator<FoundRun<QueuedRun>, void> {
    const query = { where: { group }, orderBy: { group: 'asc', ticket: 'asc' } } as const
    return this.#findInAnyStore(kind, query, Math.min(pageRuns, PAGE_RUNS))
  }

  /** @throws StoreFailed */
  running(kind: Kind): AsyncGenerator<FoundRun<RunningRun>, void> {
    return this.#findInAnyStore(kind, { where: { status: 'running' }, orderBy: { startedAt: 'asc' } }, PAGE_RUNS)
  }

  /** @throws StoreFailed */
  async *find(kind: Kind, options: EntityQuery, pageRuns: number = PAGE_RUNS): AsyncGenerator<FoundRun, void> {
    const finder = new Finder(kind, this.#store, this.#upkeeps.get(kind.name))
    let query = queryOf(kind, options)
    let left = options.limit ?? Infinity
    try {
      while (left > 0) {
        const { rows, isLast } = await finder.page(query, Math.min(left, pageRuns))
        for (const row of rows) {
          const run = decodeRun(row.state)
          if (run.status === 'queued') this.#onQueued(row)
          yield { key: splitPath(row.path).key, run }
        }
        left = isLast ? 0 : left - rows.length
        query = { ...query, after: rows.at(-1) }
      }
    } catch (error) {
      throw asStoreFailure(error)
    }
  }

  /** @throws StoreFailed */
  async count(kind: Kind, status: Run['status']): Promise<number> {
    const finder = new Finder(kind, this.#store, this.#upkeeps.get(kind.name))
    try {
      return await finder.count(queryOf(kind, { where: { status } }))
    } catch (error) {
      throw asStoreFailure(error)
    }
  }

  #findInAnyStore<Found>(kind: Kind, options: EntityQuery, pageRuns: number): AsyncGenerator<FoundRun<Found>, void> {
    const found = this.canFind ? this.find(kind, options, pageRuns) : this.#findByListing(kind, options)
    return found as AsyncGenerator<FoundRun<Found>, void>
  }

  /** Reads all rows of the workflow, for a store that cannot query. */
  async *#findByListing(kind: Kind, options: EntityQuery): AsyncGenerator<FoundRun, void> {
    const query = queryOf(kind, options)
    const { fields } = this.#upkeeps.get(kind.name)!
    const matches: (FoundRun & Position)[] = []
    for await (const found of this.find(kind, {}, STORE_PAGE)) {
      const path = pathOf(kind.name, found.key)
      const row = { ...found, path, values: fields.valuesOf(path, found.run) }
      if (isSelected(query, row)) matches.push(row)
    }
    yield* matches.toSorted((a, b) => compareRows(query.order, a, b))
  }
}

/**
 * Accepts fields of any version, because only the built-in fields are used. So a queue goes on while the workflow's own
 * fields are recomputed.
 */
function queryOf(kind: Kind, options: EntityQuery): Query {
  return { ...readQuery(kind.name, options), acceptsAnyVersion: true }
}

function asStoreFailure(error: unknown): unknown {
  return error instanceof QueryRefused ? new StoreFailed(error.message, { cause: error }) : error
}
