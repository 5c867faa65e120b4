import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import type { Kind } from '../kind/kind.ts'
import { StoreFailed } from '../store/store.ts'
import { MAX_SHOWN_KEYS } from '../transaction/kind-counts.ts'
import type { Drivers } from './drivers.ts'
import { refOf, type RunRef } from './local-calls.ts'
import type { RunFinder } from './run-finder.ts'

/** Stuck runs of one workflow that the vitals count. @limit Internal */
const MAX_COUNTED_STUCK = 1_000
/** The vitals read them at most this often, and wait this long before they show the last ones known. */
const READ_EVERY_MS = 2_000
const READ_WAIT_MS = 250

type Stuck = NonNullable<EntityStats['runs']>['problems']

/** The figures of a replica's workflows for its vitals. Each stuck run is counted by its key's usual replica. */
export class RunStats {
  readonly #finder: RunFinder
  readonly #drivers: Drivers
  readonly #isOwn: (ref: RunRef) => boolean
  /** By workflow. */
  readonly #stuck = new Map<string, Stuck>()
  #readAt = -Infinity
  #reading: Promise<void> | undefined

  constructor(finder: RunFinder, drivers: Drivers, isOwn: (ref: RunRef) => boolean) {
    this.#finder = finder
    this.#drivers = drivers
    this.#isOwn = isOwn
  }

  async refresh(): Promise<void> {
    if (performance.now() - this.#readAt > READ_EVERY_MS) this.#reading ??= this.#readAll()
    if (this.#reading !== undefined) await waitAtMost(READ_WAIT_MS, this.#reading)
  }

  of(workflow: string): NonNullable<EntityStats['runs']> {
    const stuck = this.#stuck.get(workflow) ?? []
    return {
      running: this.#drivers.countActive(workflow),
      ...(this.#drivers.ended.get(workflow) ?? { done: 0, failed: 0, cancelled: 0 }),
      stuck: stuck.length,
      problems: stuck.slice(0, MAX_SHOWN_KEYS),
    }
  }

  async #readAll(): Promise<void> {
    try {
      for (const kind of this.#finder.workflows) this.#stuck.set(kind.name, await this.#read(kind))
    } catch (error) {
      // StoreHealth reports the store's own failures.
      if (!(error instanceof StoreFailed)) throw error
    } finally {
      this.#readAt = performance.now()
      this.#reading = undefined
    }
  }

  async #read(kind: Kind): Promise<Stuck> {
    const query = { where: { status: 'stuck' }, orderBy: { startedAt: 'asc' }, limit: MAX_COUNTED_STUCK } as const
    const found = await Array.fromAsync(this.#finder.find(kind, query))
    return found
      .filter(({ key }) => this.#isOwn(refOf(kind, key)))
      .flatMap(({ key, run }) => (run.status === 'stuck' ? { key, error: run.problem } : []))
  }
}
