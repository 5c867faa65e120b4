import { availableParallelism } from 'node:os'
import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { backoffMs } from '../../node/async/backoff.ts'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { readVitals } from '../../nursery/inspect/read-vitals.ts'
import { rankHosts } from '../../nursery/placement/host-choice.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { PoolSettings } from './pool-settings.ts'
import type { Worker } from './worker.ts'

/**
 * Milliseconds before a hosting root is tried again after a failed start or a crash. It doubles with each one in a row.
 * @limit Internal, with POOL_BACKOFF_MAX_MS
 */
const POOL_BACKOFF_MS = 250
export const POOL_BACKOFF_MAX_MS = 30_000
/**
 * The longest pause after a crash in a task while no other worker is ready. The inputs may be at fault.
 * @limit Internal
 */
const POOL_LAST_WORKER_BACKOFF_MS = 4_000

/** A place for workers: a hosting root, or this actor's own machine. */
export class PoolHost {
  /** `undefined` for this actor's machine. */
  readonly id: string | undefined
  /** Those that are starting or ready, and spent ones whose replacements wait for their exit. */
  readonly workers = new Set<Worker>()
  /** Its share of the workers: its cores if they set the pool's size, otherwise 1. */
  weight = 1
  /** Whether the answer about its cores is outstanding. */
  isAsked = false
  /** Failed starts in a row. */
  failures = 0
  /** The last reason for a failed start that was logged since a worker started here. */
  reported: string | undefined
  /** Workers in a row that died before they had finished a task. A successful start does not reset it. */
  crashes = 0
  /** Whether it is paused after a crash in a task. Its workers do start, so tasks wait for it beyond `waitMs`. */
  isRecovering = false
  readonly #onResume: () => void
  #pause: ReturnType<typeof startTimer> | undefined

  /** @param onResume called when a pause ends */
  constructor(id: string | undefined, onResume: () => void) {
    this.id = id
    this.#onResume = onResume
  }

  get isStarting(): boolean {
    return this.workers.values().some(({ state }) => state === 'starting')
  }

  /** Whether a spent worker is exiting. Its replacement starts afterwards. */
  get isRecycling(): boolean {
    return this.workers.values().some(({ state }) => state === 'retiring' || state === 'stopped')
  }

  /** After a failure, a hosting root starts one worker at a time until one succeeds. */
  get acceptsWorker(): boolean {
    return this.#pause === undefined && (this.failures + this.crashes === 0 || !this.isStarting)
  }

  onBootFailed(): void {
    if (this.#pause === undefined) this.#backOff(this.failures++, POOL_BACKOFF_MAX_MS)
  }

  /** A worker died before it had finished a task. @param isLast whether the pool has no other worker that is ready */
  onCrash({ wasUsed }: Worker, isLast: boolean): void {
    if (this.#pause !== undefined) return
    // The first crash in a task may be that task's fault.
    const doublings = this.crashes++ - (wasUsed ? 1 : 0)
    if (doublings < 0) return
    this.isRecovering = wasUsed
    this.#backOff(doublings, wasUsed && isLast ? POOL_LAST_WORKER_BACKOFF_MS : POOL_BACKOFF_MAX_MS)
  }

  close(): void {
    stopTimer(this.#pause)
  }

  #backOff(doublings: number, maxMs: number): void {
    this.#pause = startTimer(backoffMs(doublings, POOL_BACKOFF_MS, maxMs), () => {
      this.#pause = undefined
      this.isRecovering = false
      this.#onResume()
    })
  }
}

/** Tracks the hosting roots that match a pool's `on`, until the scope is cancelled. */
export class PoolHosts {
  /** Hosting roots with fewer actors come first. */
  all: readonly PoolHost[] = []
  readonly #runtime: ActorRuntime
  readonly #settings: PoolSettings
  readonly #scope: CancelScope
  readonly #onChange: () => void

  constructor(runtime: ActorRuntime, settings: PoolSettings, scope: CancelScope, onChange: () => void) {
    this.#runtime = runtime
    this.#settings = settings
    this.#scope = scope
    this.#onChange = onChange
    scope.onCancel(() => {
      for (const host of this.all) host.close()
    })
    if (settings.on === undefined) {
      const here = new PoolHost(undefined, onChange)
      here.weight = availableParallelism()
      this.all = [here]
      return
    }
    this.#refresh()
    const unlisten = runtime.discovery.onEvent((event) => {
      if (event.type !== 'up' && event.type !== 'updated' && event.type !== 'down') return
      if (event.record.parent !== undefined) return
      this.#refresh()
      onChange()
    })
    scope.onCancel(unlisten)
  }

  /** The hosting root that should get the next worker. */
  emptiest(): PoolHost | undefined {
    const fill = ({ workers, weight }: PoolHost): number => workers.size / weight
    const open = this.all.filter((host) => host.acceptsWorker)
    // A hosting root that fails does not push the others beyond their cores, unless `min` asks for that.
    const isCapped = this.#settings.max === undefined && this.#count() >= (this.#settings.min ?? 0)
    return open.filter((host) => !isCapped || fill(host) < 1).sort((a, b) => fill(a) - fill(b))[0]
  }

  /** A hosting root that should hand one worker over to `target`, so that both have their share. */
  donorFor(target: PoolHost): PoolHost | undefined {
    const fillAfter = ({ workers, weight }: PoolHost): number => (workers.size - 1) / weight
    const [fullest] = this.all.toSorted((a, b) => fillAfter(b) - fillAfter(a))
    return fullest !== undefined && fillAfter(fullest) > target.workers.size / target.weight ? fullest : undefined
  }

  #count(): number {
    return this.all.reduce((sum, { workers }) => sum + workers.size, 0)
  }

  #refresh(): void {
    const { registry } = this.#runtime.discovery.state
    const children = Map.groupBy(registry.actors(), ({ parent }) => parent)
    const before = this.all
    this.all = rankHosts(registry, this.#settings.on!, (id) => children.get(id)?.length ?? 0, undefined)
      .filter(({ status }) => status === 'up')
      .map((record) => before.find(({ id }) => id === record.peerId) ?? this.#add(record))
    for (const host of before) {
      if (this.all.includes(host)) continue
      host.close()
      for (const worker of host.workers) worker.retire()
    }
  }

  #add(record: ActorRecord): PoolHost {
    const host = new PoolHost(record.peerId, this.#onChange)
    if (this.#settings.max === undefined) void this.#askCores(host, record)
    return host
  }

  async #askCores(host: PoolHost, record: ActorRecord): Promise<void> {
    host.isAsked = true
    const asking = this.#scope.run(
      async () => await readVitals(this.#runtime.rpc.portal(targetOf(record)), { brief: true }),
    )
    const vitals = await untilCancelled(this.#scope, asking).catch(() => undefined)
    // A hosting root that does not answer is taken to be like this machine.
    host.weight = Math.max(1, vitals?.cores ?? availableParallelism())
    host.isAsked = false
    this.#onChange()
  }
}
