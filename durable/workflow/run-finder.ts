import { Finder, QueryRefused } from '../fields/finder.ts'
import { readQuery } from '../fields/read-query.ts'
import { canQuery, type FieldUpkeep } from '../fields/upkeep.ts'
import { type Kind, kinds } from '../kind/kind.ts'
import type { EntityQuery } from '../kind/query-types.ts'
import { splitPath } from '../store/format.ts'
import { type Store, StoreFailed } from '../store/store.ts'
import { decodeRun } from './local-calls.ts'
import type { Run } from './run.ts'

const PAGE_RUNS = 200

export interface FoundRun {
  readonly key: string
  readonly run: Run
}

/** Finds the rows of runs by their fields. */
export class RunFinder {
  readonly #store: Store
  readonly #upkeeps: ReadonlyMap<string, FieldUpkeep>

  constructor(store: Store, upkeeps: ReadonlyMap<string, FieldUpkeep>) {
    this.#store = store
    this.#upkeeps = upkeeps
  }

  /** Those that this replica serves. */
  get workflows(): Kind[] {
    return [...this.#upkeeps.keys()].map((name) => kinds.get(name)!)
  }

  /** A store of the user's own may not. The runs' timers then find lost drivers, a little later. */
  get canFind(): boolean {
    return canQuery(this.#store)
  }

  /** @throws StoreFailed */
  async *find(kind: Kind, options: EntityQuery): AsyncGenerator<FoundRun, void> {
    const finder = new Finder(kind, this.#store, this.#upkeeps.get(kind.name))
    let query = readQuery(kind.name, options)
    let left = options.limit ?? Infinity
    try {
      while (left > 0) {
        const { rows, isLast } = await finder.page(query, Math.min(left, PAGE_RUNS))
        for (const { path, state } of rows) yield { key: splitPath(path).key, run: decodeRun(state) }
        left = isLast ? 0 : left - rows.length
        query = { ...query, after: rows.at(-1) }
      }
    } catch (error) {
      throw error instanceof QueryRefused ? new StoreFailed(error.message, { cause: error }) : error
    }
  }
}
