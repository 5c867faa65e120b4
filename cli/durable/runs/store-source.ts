// Reads runs from the store itself, for a workflow that has no replica. Whoever can open the store needs no further right.
import type { QueueReport } from '../../../durable/admin/builtins.ts'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'
import { type BulkStore, pathOf, splitPath } from '../../../durable/store/format.ts'
import { Loads } from '../../../durable/transaction/batches.ts'
import { decodeRun } from '../../../durable/workflow/format/local-calls.ts'
import { PAUSES_KEY } from '../../../durable/workflow/format/queue-state.ts'
import type { QueueState } from '../../../durable/workflow/format/queue-state.ts'
import { NOT_SERVED, readTree, type RunLoads } from '../../../durable/workflow/read/read-tree.ts'
import { readValues, valuesOfStart } from '../../../durable/workflow/read/read-values.ts'
import { showRun } from '../../../durable/workflow/format/show-run.ts'
import { type RunCounts, type StartedStatus, StoredRuns } from '../../../durable/workflow/read/stored-runs.ts'
import { startOf, type StoredStart } from '../../../durable/workflow/read/stored-start.ts'
import { RUN_ROW_ID, type RunValue, type TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import type { RunQuery, RunSummary } from '../messages.ts'
import { newestFirst, summaryOf } from './ask-runs.ts'
import type { RunSource } from './run-source.ts'

export class StoreSource implements RunSource {
  readonly #store: BulkStore
  readonly #workflow: string
  readonly #isServed: (workflow: string) => boolean
  readonly #runs: StoredRuns
  readonly #loads: RunLoads

  constructor(store: BulkStore, workflow: string, isServed: (workflow: string) => boolean) {
    const loads = new Loads(store)
    this.#store = store
    this.#workflow = workflow
    this.#isServed = isServed
    this.#runs = new StoredRuns(store, workflow)
    this.#loads = {
      load: async (path) => decodeRun((await loads.load({ path })).state),
      loadTimer: async (timer) => await loads.loadTimer(timer),
    }
  }

  async count(): Promise<RunCounts<StartedStatus>> {
    return await this.#runs.count(STARTED_STATUSES)
  }

  async readQueue(): Promise<QueueReport> {
    const { pauses }: QueueState = await this.#loads.load(pathOf(this.#workflow, PAUSES_KEY))
    const since = await this.#runs.firstQueuedAt()
    return {
      oldestQueuedMs: since === Infinity ? null : Math.max(0, Math.round(Date.now() - since)),
      isPaused: pauses?.isAll ?? false,
      pausedTenants: pauses?.tenants ?? [],
    }
  }

  async find({ status, prefix = '' }: Omit<RunQuery, 'workflow'>, limit: number): ReturnType<RunSource['find']> {
    const workflow = this.#workflow
    const statuses = STARTED_STATUSES.filter((one) => one === (status ?? one))
    const found = new Map<string, RunSummary>()
    for await (const { key, run } of this.#runs.candidates({ statuses, prefix, order: 'desc', limit })) {
      const state = showRun(run)
      found.set(key, summaryOf(workflow, { key, state: { ...state, startedAt: state.startedAt! } }))
    }
    for (const [path, startedAt] of statuses.includes('queued') ? await this.#runs.starts() : []) {
      const { key } = splitPath(path)
      if (key.startsWith(prefix))
        found.set(key, { workflow, key, status: 'queued', startedAt, endedAt: null, note: 'its start is stored' })
    }
    return { runs: newestFirst([...found.values()]).slice(0, limit), isPartial: this.#runs.isPartial }
  }

  async readTree(key: string, folds: boolean): Promise<TreeRow[]> {
    const workflow = this.#workflow
    const start = await this.#readStart(key)
    const now = Date.now()
    if (start === undefined)
      return await readTree(
        { calls: this.#loads, now, withErrors: true, folds, isServed: this.#isServed },
        workflow,
        key,
      )
    const row = { depth: 0, type: 'run', name: key, id: RUN_ROW_ID, workflow, key } as const
    return [{ ...row, status: 'queued', at: start.at, ms: now - start.at, error: NOT_SERVED }]
  }

  async readValues(key: string, ids: readonly string[]): Promise<RunValue[]> {
    const start = await this.#readStart(key)
    return start ? valuesOfStart(start.args) : await readValues(this.#loads, pathOf(this.#workflow, key), ids)
  }

  /** A key's stored start. Of several, the last with `replace` counts, or else the first. */
  async #readStart(key: string): Promise<StoredStart | undefined> {
    const path = pathOf(this.#workflow, key)
    const run = await this.#loads.load(path)
    const starts = (await this.#store.timersOf(path)).flatMap((timer) => startOf(timer, run) ?? [])
    return starts.findLast(({ replaces }) => replaces) ?? starts[0]
  }
}
