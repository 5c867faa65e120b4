// One actor's starts of one workflow. Unlike other calls, they keep their order, and are stored if no replica is up.
import type { ActorRecord } from '../../discovery/records/record.ts'
import { gatewayLinkOf } from '../../features/guest/feature.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { kinds } from '../kind/kind.ts'
import type { Envelope, Reply } from '../kind/protocol.ts'
import type { StartOrder } from '../kind/run-requests.ts'
import { CallChain } from '../kind/start-order.ts'
import { storeIdOf } from '../routing/store-group.ts'
import { entityStore } from '../store/feature.ts'
import type { StoredStarts } from './stored-starts.ts'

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
  readonly #chain = new CallChain()

  constructor(runtime: ActorRuntime, workflow: string) {
    this.#runtime = runtime
    this.#workflow = workflow
  }

  /** Whether this actor has a store that workers can share. A guest never stores a start, because nobody would check its rights. */
  get canStore(): boolean {
    const { store } = settingsOf(this.#runtime, entityStore)
    return store !== undefined && !store.startsWith('memory:') && gatewayLinkOf(this.#runtime) === undefined
  }

  /** Makes a start that is ordered after this actor's previous start. A workflow without `limits` keeps no order. */
  inOrder(call: (order?: StartOrder) => Promise<unknown>): Promise<unknown> {
    return kinds.get(this.#workflow)!.workflow?.limits === undefined ? call() : this.#chain.append(call)
  }

  /** Stores a start, and answers as a replica would. Check {@link canStore} first. */
  async store(name: string, envelope: Envelope, args: readonly unknown[]): Promise<Reply> {
    const starts = await storedStarts.load(this.#runtime, settingsOf(this.#runtime, entityStore).store!)
    const storeId = this.lastReplica && storeIdOf(this.lastReplica)
    return await starts.serve({ kind: kinds.get(this.#workflow)!, name, envelope, args, storeId })
  }
}
