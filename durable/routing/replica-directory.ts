import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { Routers } from '../../patterns/service/routers.ts'
import { KindReplicas } from './kind-replicas.ts'

/**
 * The replicas of each kind, as one actor sees them. The actor's client and replica share the directory, so both avoid
 * the same silent replicas.
 */
export class ReplicaDirectory {
  readonly #runtime: ActorRuntime
  readonly #routers: Routers
  readonly #replicas = new Map<string, KindReplicas>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    this.#routers = new Routers(runtime)
  }

  replicasOf(kind: string): KindReplicas {
    return this.#replicas.getOrInsertComputed(kind, () => new KindReplicas(this.#runtime, this.#routers, kind))
  }
}
