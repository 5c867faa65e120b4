import type { NotGranted } from '../../node/errors/errors.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { Need } from '../../rpc/access/needs.ts'
import type { Guard } from '../../rpc/access/guard.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { ActorGrants } from './actor-grants.ts'
import { usesGrants } from './grant-folders.ts'
import { type GrantSettings, NO_GRANTS } from './grant-state.ts'

const ofActors = new RuntimeState<LazyGrants>()

export function grantsOfActor(runtime: ActorRuntime): LazyGrants {
  return ofActors.of(runtime)!
}

/** An actor's grants. Their code is loaded at the boot if they are in use, or else when the first one arrives. */
export class LazyGrants {
  loaded: ActorGrants | undefined
  /** Called when a peer may have gained or lost a right. */
  readonly onChange: (() => void)[] = []
  /** Called when this actor shows other grants than before. */
  readonly onShow: (() => void)[] = []
  #loading: Promise<ActorGrants> | undefined

  get isRequired(): boolean {
    return this.loaded?.guard.isRequired === true
  }

  /** The state for a child, unless it has nothing to inherit. */
  get state(): ActorGrants['state'] | undefined {
    return this.loaded?.state === NO_GRANTS ? undefined : this.loaded?.state
  }

  /** Must finish before the actor serves anything. */
  async boot(options: RuntimeOptions & GrantSettings): Promise<Guard | undefined> {
    if (options.grants === 'required' || options.grantState !== undefined || usesGrants(options.files))
      await this.#open(options)
    return this.loaded?.guard
  }

  attach(runtime: ActorRuntime): void {
    ofActors.set(runtime, this)
    this.loaded?.attach(runtime)
  }

  async load(runtime: ActorRuntime): Promise<ActorGrants> {
    const start = async (): Promise<ActorGrants> => {
      const grants = await this.#open(runtime.options)
      runtime.scope.throwIfCancelled()
      runtime.rpc.setGuard(grants.guard)
      grants.attach(runtime)
      grants.guard.review()
      grants.showOn(runtime.rpc)
      return grants
    }
    if (this.loaded !== undefined) return this.loaded
    this.#loading ??= outsideScopes(start).finally(() => {
      this.#loading = undefined
    })
    return await this.#loading
  }

  /** Returns and records the refusal if a peer lacks a right. For what is not one request on a lane. */
  check(peer: string, need: Need): NotGranted | undefined {
    return this.loaded?.guard.check(peer, need)
  }

  async #open(options: RuntimeOptions): Promise<ActorGrants> {
    const grants = await (await import('./actor-grants.ts')).ActorGrants.open(options)
    grants.guard.onChange = () => notify(this.onChange)
    grants.onShow = () => notify(this.onShow)
    this.loaded = grants
    return grants
  }
}

function notify(listeners: readonly (() => void)[]): void {
  for (const listener of listeners) listener()
}
