// What one actor's starts of one workflow have beyond other calls: their order, and a way around missing replicas.
import type { ActorRecord } from '../../discovery/records/record.ts'
import { gatewayLinkOf } from '../../features/guest/feature.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { kinds } from '../kind/kind.ts'
import type { Envelope, Reply } from '../kind/protocol.ts'
import type { StartOrder } from '../kind/run-requests.ts'
import { nextTicket, RECENT_START_MS } from '../kind/start-order.ts'
import { storeIdOf } from '../routing/store-group.ts'
import { entityStore } from '../store/feature.ts'
import type { StoredStarts } from './stored-starts.ts'

interface MadeStart {
  readonly ticket: number
  /** Until when the next start waits for it, by `performance.now()`. */
  awaitedUntil: number
  hasFailed: boolean
  /** Dropped when this one succeeds. */
  previous: MadeStart | undefined
}

const storedStarts = new LazyState<StoredStarts, [url: string]>(
  async () => (await import('./stored-starts.ts')).StoredStarts,
)

/** Whether a function starts the runs of a workflow that this process has declared. */
export function isStart(kind: string, name: string): boolean {
  return (name === 'start' || name === 'startWith') && kinds.get(kind)?.workflow !== undefined
}

export class Starter {
  /** The record of the replica that was last called. It tells which store the workers use. */
  lastReplica: ActorRecord | undefined
  readonly #runtime: ActorRuntime
  readonly #workflow: string
  #last: MadeStart | undefined

  constructor(runtime: ActorRuntime, workflow: string) {
    this.#runtime = runtime
    this.#workflow = workflow
  }

  /** Whether this actor was given a store that workers can share. A guest's rights are checked only by others. */
  get canStore(): boolean {
    const { store } = settingsOf(this.#runtime, entityStore)
    return store !== undefined && !store.startsWith('memory:') && gatewayLinkOf(this.#runtime) === undefined
  }

  /** Makes a start with its place after the previous one. Without `limits` it needs none. */
  inOrder(call: (order?: StartOrder) => Promise<unknown>): Promise<unknown> {
    return kinds.get(this.#workflow)!.workflow?.limits === undefined ? call() : this.#withTicket(call)
  }

  /** Answers an attempt in place of a replica. It needs {@link canStore}. */
  async store(name: string, envelope: Envelope, args: readonly unknown[]): Promise<Reply> {
    const starts = await storedStarts.load(this.#runtime, settingsOf(this.#runtime, entityStore).store!)
    const storeId = this.lastReplica && storeIdOf(this.lastReplica)
    return await starts.serve({ kind: kinds.get(this.#workflow)!, name, envelope, args, storeId })
  }

  async #withTicket(call: (order: StartOrder) => Promise<unknown>): Promise<unknown> {
    const previous = this.#previous()
    const start: MadeStart = { ticket: nextTicket(wallTime()), awaitedUntil: Infinity, hasFailed: false, previous }
    this.#last = start
    try {
      const result = await call([start.ticket, previous?.ticket])
      start.awaitedUntil = performance.now() + RECENT_START_MS
      start.previous = undefined
      return result
    } catch (error) {
      start.hasFailed = true
      throw error
    }
  }

  /** The last start that may still be on its way to the dispatcher. */
  #previous(): MadeStart | undefined {
    let start = this.#last
    while (start?.hasFailed === true) start = start.previous
    return start !== undefined && performance.now() < start.awaitedUntil ? start : undefined
  }
}
