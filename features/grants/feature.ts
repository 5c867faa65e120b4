import { type ActorRef, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { PING } from '../../rpc/builtins.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { serve, serveWith, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { GRANT_LIST, GRANT_OFFER, GRANT_REVOCATIONS, GRANT_REVOKE_GUEST, GRANT_UPDATE } from './builtins.ts'
import { usesGrants } from './grant-folders.ts'
import type { GrantInfo } from './grant-info.ts'
import type { GrantKeeper } from './grant-keeper.ts'
import { type GrantPolicy, type GrantSettings, hostedState, readPolicy } from './grant-state.ts'
import { grantsOfActor, LazyGrants } from './lazy-grants.ts'
import { recordGrant } from './record-access.ts'

export interface GrantFeatureOptions {
  /**
   * Whether other trees need a grant. With `'required'`, this root and its descendants answer only each other, this
   * user's commands on this machine, and peers that show a grant from `issueGrant` or `greenroom grant`. It needs a
   * named mesh. Default `'open'`.
   *
   * Without the right, a call throws `RemoteActorError` whose `cause` is `NotGranted`, and a spawn throws `BootFailed`.
   * A topic's messages are left out, with a warning, and their publisher's `flush` throws.
   *
   * If the program starts actors on other hosts, those must require grants too. Under an open hosting root, its actors
   * cannot use topics.
   */
  readonly grants?: 'open' | 'required'
}

/** Lets `can` and `revoke` cover a gateway's guests. */
export interface GuestList {
  /** One entry for each known guest of each invitation that has not expired. */
  list(): Promise<GrantInfo[]>
  /** Stores the revocation of an invitation's id or a guest's peer id, and cancels its calls. Returns what it ended. */
  revoke(id: string, by: ActorRef, why: string): Promise<GrantInfo[]>
}

export const guestLists = new RuntimeState<GuestList>()

const grantBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serve(GRANT_OFFER, async (runtime, _peer, kind, bytes, to) => {
    // Every root is offered each grant. A machine without a machine key cannot be its holder.
    if (kind === 'grant' && to !== runtime.self.id && !usesGrants(runtime.options.files)) return false
    return await (await grantsOfActor(runtime).load(runtime)).offer(kind, bytes)
  }),
  serveWith(
    keeperInUse,
    GRANT_REVOCATIONS,
    (keeper, _peer, issuer, known) => keeper?.revocationsFor(issuer, known) ?? [],
  ),
  serve(GRANT_UPDATE, async (runtime, peer, revoked, held) => {
    const { parent, owner, name } = runtime.options
    if (peer !== parent?.id && peer !== owner?.id)
      throw new InvalidArgument(`only the parent or owner of ${name} may call grantUpdate`)
    await (await grantsOfActor(runtime).load(runtime)).receiveUpdate(revoked, held)
  }),
  serve(GRANT_LIST, async (runtime) => {
    const { name } = runtime.options
    // An open root would tell every member what its machine's other programs have granted.
    const store = grantsOfActor(runtime).isRequired ? (await keeperInUse(runtime))?.store : undefined
    const issued = [...(store?.grants.values() ?? [])].filter(
      ({ issuer, at }) => issuer === store!.machine.peerId && (at ?? name) === name,
    )
    return [...issued.map((chain) => store!.infoOf(chain)), ...((await guestLists.of(runtime)?.list()) ?? [])]
  }),
  serve(GRANT_REVOKE_GUEST, async (runtime, peer, id, why, as) => {
    const by = requesterOf(runtime.discovery, peer, as)
    const revoked = (await guestLists.of(runtime)?.revoke(id, by, why)) ?? []
    for (const info of revoked) recordGrant(runtime.history, 'revoked', info, by, why)
    return revoked
  }),
]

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

/** Any call shows the host this actor's grants. */
async function exchangeGrants(runtime: ActorRuntime, host: Target, signal: AbortSignal): Promise<void> {
  if (grantsOfActor(runtime).loaded === undefined) return
  await CancelScope.beside(runtime.scope).run(() => runtime.rpc.portal(host).with({ signal }).call(PING.id))
}

async function keeperInUse(runtime: ActorRuntime): Promise<GrantKeeper | undefined> {
  const keeper = usesGrants(runtime.options.files) ? (await grantsOfActor(runtime).load(runtime)).keeper : undefined
  await keeper?.store.refresh()
  return keeper
}
