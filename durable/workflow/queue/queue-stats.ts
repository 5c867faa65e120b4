import { truncate } from '../../../node/actor/safe-text.ts'
import type { QueueFigures } from '../../../telemetry/entity-stats.ts'
import { type Kind, kinds } from '../../kind/kind.ts'
import { StoreFailed } from '../../store/store.ts'
import { MAX_SHOWN_KEYS } from '../../transaction/kind-counts.ts'
import type { RunFinder } from '../format/run-finder.ts'
import { readOldestWait } from './oldest-wait.ts'
import type { Queue } from './queue.ts'

/** Older figures are not shown, for example while the store hangs. The value allows for a scrape every few minutes. */
const MAX_FIGURE_AGE_MS = 330_000
/** An empty queue is read again after this long, or once its dispatcher has seen a run. */
const IDLE_READ_MS = 240_000
const MAX_SHOWN_TENANT_LENGTH = 100

interface BacklogFigures {
  readonly depth: number
  readonly oldestMs: number
}

/** The figures of queues for a replica's vitals. Only a queue's dispatcher reads and reports them. */
export class QueueStats {
  readonly #finder: RunFinder
  readonly #queueOf: (kind: Kind) => Queue
  /** By workflow. `at` is by `performance.now()`. */
  readonly #read = new Map<string, { readonly backlog: BacklogFigures; readonly at: number }>()

  constructor(finder: RunFinder, queueOf: (kind: Kind) => Queue) {
    this.#finder = finder
    this.#queueOf = queueOf
  }

  of(workflow: string): QueueFigures | undefined {
    const kind = kinds.get(workflow)!
    if (!this.#queueOf(kind).isElected) return undefined
    const { stored } = this.#queueOf(kind).pauses
    const read = this.#read.get(workflow)
    const isCurrent = read !== undefined && performance.now() - read.at < MAX_FIGURE_AGE_MS
    const pauses = stored && {
      isAll: stored.isAll,
      tenantCount: stored.tenants.length,
      tenants: stored.tenants.slice(0, MAX_SHOWN_KEYS).map((tenant) => truncate(tenant, MAX_SHOWN_TENANT_LENGTH)),
    }
    return { ...(isCurrent && read.backlog), ...(pauses && { pauses }) }
  }

  async readAll(): Promise<void> {
    for (const kind of this.#finder.workflows) {
      if (this.#isStillEmpty(kind)) continue
      const backlog = this.#queueOf(kind).isElected ? await this.#readBacklog(kind) : undefined
      if (backlog === undefined) this.#read.delete(kind.name)
      else this.#read.set(kind.name, { backlog, at: performance.now() })
    }
  }

  async #readBacklog(kind: Kind): Promise<BacklogFigures | undefined> {
    try {
      const oldestMs = await readOldestWait(this.#finder, kind)
      if (oldestMs === null) return { depth: 0, oldestMs: 0 }
      return { depth: await this.#finder.count(kind, 'queued'), oldestMs }
    } catch (error) {
      // StoreHealth reports the store's own failures.
      if (!(error instanceof StoreFailed)) throw error
      return undefined
    }
  }

  #isStillEmpty(kind: Kind): boolean {
    const read = this.#read.get(kind.name)
    return read?.backlog.depth === 0 && performance.now() - read.at < IDLE_READ_MS && !this.#queueOf(kind).hasTenants
  }
}
