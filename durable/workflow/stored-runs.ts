// Counts and lists the runs of a workflow without its code. It uses the fields that every run has, and reads the rows that
// lack them. A start that is stored as a send counts as a queued run.
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { readDeclaration } from '../fields/declaration.ts'
import { readQuery } from '../fields/read-query.ts'
import { loadRows } from '../fields/stale-rows.ts'
import { canQuery } from '../fields/upkeep.ts'
import type { Origin, StartMode } from '../kind/run-requests.ts'
import { hasEnded, type RunStatus } from '../kind/run-state.ts'
import { duePages } from '../store/due-pages.ts'
import { fromBytes, SEND_PREFIX, STORE_PAGE } from '../store/format.ts'
import { loadEach } from '../store/load-each.ts'
import type { StoreQuery } from '../store/store-queries.ts'
import type { Store, StoredRow, StoreResult } from '../store/store.ts'
import { tryUnpackCall } from '../store/stored-call.ts'
import { decodeRun } from './local-calls.ts'
import { RUN_INDEXES } from './show-run.ts'

/** Where no index helps, this many rows of a workflow are read, and as many of its due timers. @limit Internal */
const MAX_SCANNED = 100_000
/** The clock of a start's sender may be ahead by this much. */
const CLOCK_MARGIN_MS = 3_600_000

export interface RunCounts<Status extends RunStatus> {
  readonly counts: Record<Status, number>
  /** Set if there was too much to read, so that the counts may be too low. */
  readonly isPartial: boolean
}

/** A start that no replica has taken yet. */
interface StoredStart {
  readonly path: string
  /** The name of its send. */
  readonly name: string
  readonly at: number
}

/** @throws StoreFailed */
export async function countStoredRuns<Status extends RunStatus>(
  store: Store,
  workflow: string,
  statuses: readonly Status[],
): Promise<RunCounts<Status>> {
  const runs = new StoredRuns(store, workflow)
  const counts = await runs.count(statuses)
  return { counts, isPartial: runs.isPartial }
}

/** One reading of a workflow's runs. Each method throws StoreFailed. */
class StoredRuns {
  isPartial = false
  readonly #store: Store
  readonly #workflow: string

  constructor(store: Store, workflow: string) {
    this.#store = store
    this.#workflow = workflow
  }

  async count<Status extends RunStatus>(statuses: readonly Status[]): Promise<Record<Status, number>> {
    const { version, stale } = await this.#readIndex()
    const read = new Map<RunStatus, number>()
    for await (const { state } of this.#unindexed(stale)) {
      const { status } = decodeRun(state)
      read.set(status, (read.get(status) ?? 0) + 1)
    }
    const counts = {} as Record<Status, number>
    for (const status of statuses) {
      const indexed = version === undefined ? 0 : (await this.#store.countByFields!(this.#query(version, status))).count
      const others = read.get(status) ?? 0
      const starts = status === 'queued' ? (await this.starts()).size : 0
      // A scan has also met the rows of the index.
      counts[status] = starts + (stale === undefined ? Math.max(indexed, others) : indexed + others)
    }
    return counts
  }

  /** By path. */
  async starts(): Promise<Map<string, StoredStart>> {
    const starts = new Map<string, StoredStart>()
    let scanned = 0
    for await (const page of duePages(this.#store, [this.#workflow], Date.now() + CLOCK_MARGIN_MS)) {
      if (this.#isOverLimit(scanned)) break
      scanned += page.length
      const sends = page.flatMap(({ path, name }) => (name.startsWith(SEND_PREFIX) ? { path, timer: name } : []))
      for await (const result of loadEach(this.#store, sends)) {
        const start = startOf(result)
        if (start !== undefined) starts.set(start.path, start)
      }
    }
    return starts
  }

  /** The version of the fields if there are any, and the paths of the rows without them unless those are too many. */
  async #readIndex(): Promise<{ version?: number; stale?: string[] }> {
    const { declaration } = await readDeclaration(this.#store, this.#workflow)
    if (declaration === undefined || !canQuery(this.#store)) return {}
    const { version } = declaration
    const { stale } = await this.#store.queryByFields!(this.#query(version, 'stuck'))
    return stale.length < STORE_PAGE ? { version, stale } : { version }
  }

  /** Yields the stale rows, or all if it is not known which those are. */
  async *#unindexed(stale: readonly string[] | undefined): AsyncGenerator<StoredRow> {
    if (stale !== undefined) return yield* loadRows(this.#store, stale)
    const prefix = `${this.#workflow}/`
    let rows = await this.#store.list(prefix)
    for (let scanned = 0; rows.length > 0 && !this.#isOverLimit(scanned);) {
      await currentScope().checkpoint()
      yield* rows
      scanned += rows.length
      rows = await this.#store.list(prefix, rows.at(-1)!.path)
    }
  }

  #isOverLimit(scanned: number): boolean {
    this.isPartial ||= scanned >= MAX_SCANNED
    return scanned >= MAX_SCANNED
  }

  #query(version: number, status: RunStatus): StoreQuery {
    const query = readQuery(this.#workflow, { where: { status }, orderBy: { startedAt: 'desc' } })
    return { ...query, version, acceptsAnyVersion: true, index: RUN_INDEXES[0], limit: 0 }
  }
}

/** Returns undefined unless the loaded send will start a run that its row does not show yet. */
function startOf({ state, timer }: StoreResult): StoredStart | undefined {
  const call = timer && tryUnpackCall(fromBytes(timer.body))
  if (timer === undefined || (call?.name !== '$begin' && call?.name !== '$beginWith')) return undefined
  const [, { order }, mode] = call.args as [unknown[], Origin, StartMode?]
  const run = decodeRun(state)
  if (run.status !== 'new' && !(hasEnded(run) && mode?.replace === true)) return undefined
  return { path: timer.path, name: timer.name, at: order === undefined ? timer.due : Math.floor(order[0] / 1_000) }
}
