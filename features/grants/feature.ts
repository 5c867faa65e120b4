import { NotExposed } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { PING } from '../../rpc/builtins.ts'
import { GRANT_REVOCATIONS } from './builtins.ts'
import * as option from '../../node/input/option-types.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { grantBuiltins } from './grant-builtins.ts'
import { type GrantPolicy, type GrantSettings, hostedState } from './grant-state.ts'
import { grantsOfActor, LazyGrants } from './lazy-grants.ts'
import { readPolicy } from './read-policy.ts'

export interface GrantFeatureOptions {
  /**
   * Whether other trees need a grant. With `'required'`, this root and its descendants answer only each other, this
   * user's commands on this machine, and peers that show a grant from `issueGrant` or `greenroom grant`. It needs a
   * named mesh. Default `'open'`.
   */
  readonly grants?: 'open' | 'required'
}

/** Limits who may call and control a tree. An owner that requires grants sends its policy with each placed actor. */
export const grants: Feature<GrantFeatureOptions, GrantSettings, { readonly grants?: GrantPolicy | undefined }> = {
  options: { grants: option.oneOf(['open', 'required']) },
  configure(options, root) {
    if (options.grants === 'required') root.requireNamedMesh('grants', 'grants need')
    return { grants: options.grants }
  },
  inherit(_own, runtime, sent) {
    const { state } = grantsOfActor(runtime)
    return { grantState: sent === undefined ? state : hostedState(state, sent.grants) }
  },
  placement: {
    greet: exchangeGrants,
    send: (_child, runtime) => ({ grants: grantsOfActor(runtime).loaded?.policy }),
    read: (order) => (order.grants === undefined ? {} : { grants: readPolicy(order.grants) }),
  },
  builtins: grantBuiltins,
  start(_settings, { options }) {
    const lazy = new LazyGrants()
    return {
      openGuard: async () => await lazy.boot(options),
      afterServe: (rpc) => lazy.loaded?.showOn(rpc),
      attach: (runtime) => lazy.attach(runtime),
    }
  },
}

/** Shows the host this actor's grants, and makes sure that it will guard the new actor if this tree requires grants. */
async function exchangeGrants(runtime: ActorRuntime, host: Target, signal: AbortSignal): Promise<void> {
  const { loaded, isRequired } = grantsOfActor(runtime)
  if (loaded === undefined) return
  const probe = isRequired ? GRANT_REVOCATIONS : PING
  try {
    await CancelScope.beside(runtime.scope).run(() => runtime.rpc.portal(host).with({ signal }).call(probe.id))
  } catch (cause) {
    if (!((cause as Error).cause instanceof NotExposed)) throw cause
    throw new Error('its build cannot require grants: upgrade greenroom there', { cause })
  }
}
