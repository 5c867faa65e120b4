import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { pollUntil } from '../../nursery/runtime/drain.ts'
import { Router } from './router.ts'

/** Groups whose load and figures an actor keeps. Above that, it forgets the oldest one that has no calls. */
export const MAX_SERVICES = 1_024

/** The routers of one actor: one for each group that it calls. */
export class Routers {
  readonly #runtime: ActorRuntime
  readonly #routers = new Map<string, Router>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    runtime.drain.onMemberDraining.add(async (peer) => await this.#release(peer))
    runtime.atEnd(runtime.discovery.onEvent(() => this.#changed()))
  }

  of(group: string): Router {
    return this.#routers.get(group) ?? this.#add(group)
  }

  #add(group: string): Router {
    for (const [name, old] of this.#routers) {
      if (this.#routers.size < MAX_SERVICES) break
      if (!old.isIdle) continue
      old.close()
      this.#routers.delete(name)
    }
    const router = new Router(this.#runtime, group)
    this.#routers.set(group, router)
    return router
  }

  #changed(): void {
    for (const { members } of this.#routers.values()) members.changed()
  }

  async #release(peer: string): Promise<void> {
    const draining = [...this.#routers.values()]
      .flatMap(({ members }) => members.known())
      .filter(({ record }) => record.peerId === peer)
    for (const member of draining) member.isDraining = true
    this.#changed()
    await pollUntil(() => draining.every(({ running }) => running === 0))
  }
}
