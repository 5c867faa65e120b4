import type { EntityStats } from '../../telemetry/entity-stats.ts'
import type { Kind } from '../kind/kind.ts'
import { StoreFailed } from '../store/store.ts'
import { MAX_SHOWN_KEYS } from '../transaction/kind-counts.ts'
import type { Drivers } from './driver/drivers.ts'
import { refOf, type RunRef } from './format/local-calls.ts'
import { PacedRead } from './read/paced-read.ts'
import { QueueStats } from './queue/queue-stats.ts'
import type { Queue } from './queue/queue.ts'
import type { RunFinder } from './format/run-finder.ts'

/** Stuck runs of one workflow that the vitals count. @limit Internal */
const MAX_COUNTED_STUCK = 1_000

type Stuck = NonNullable<EntityStats['runs']>['problems']

/** The figures of a replica's workflows for its vitals. Each stuck run is counted by its key's usual replica. */
export class RunStats {
  readonly #finder: RunFinder
  readonly #drivers: Drivers
  readonly #isOwn: (ref: RunRef) => boolean
  /** By workflow. */
  readonly #stuck = new Map<string, Stuck>()
  readonly #queues: QueueStats
  /** Stuck runs and queues are read separately, so that counting a long queue does not delay the news of a stuck run. */
  readonly #reads = [new PacedRead(() => this.#readAll()), new PacedRead(() => this.#queues.readAll())]

  constructor(finder: RunFinder, drivers: Drivers, isOwn: (ref: RunRef) => boolean, queueOf: (kind: Kind) => Queue) {
    this.#finder = finder
    this.#drivers = drivers
    this.#isOwn = isOwn
    this.#queues = new QueueStats(finder, queueOf)
  }

  async refresh(): Promise<void> {
    await Promise.all(this.#reads.map(async (read) => await read.refresh()))
  }

  of(workflow: string): NonNullable<EntityStats['runs']> {
    const stuck = this.#stuck.get(workflow) ?? []
    const queue = this.#queues.of(workflow)
    return {
      running: this.#drivers.countActive(workflow),
      ...(this.#drivers.ended.get(workflow) ?? { done: 0, failed: 0, cancelled: 0 }),
      stuck: stuck.length,
      problems: stuck.slice(0, MAX_SHOWN_KEYS),
      ...(queue && { queue }),
    }
  }

  async #readAll(): Promise<void> {
    try {
      for (const kind of this.#finder.workflows) this.#stuck.set(kind.name, await this.#read(kind))
    } catch (error) {
      // StoreHealth reports the store's own failures.
      if (!(error instanceof StoreFailed)) throw error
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
