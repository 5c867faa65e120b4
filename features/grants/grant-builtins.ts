import { InvalidArgument } from '../../node/errors/errors.ts'
import { serve, serveWith, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { GRANT_LIST, GRANT_OFFER, GRANT_REVOCATIONS, GRANT_REVOKE_GUEST, GRANT_UPDATE } from './builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import { usesGrants } from './grant-folders.ts'
import type { GrantKeeper } from './grant-keeper.ts'
import { guestLists } from './guest-lists.ts'
import { recordGrant } from './record-access.ts'
import { grantsOfActor } from './lazy-grants.ts'

export const grantBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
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
    return [...issued.map((chain) => store!.infoOf(chain)), ...((await guestLists.get(runtime)?.list()) ?? [])]
  }),
  serve(GRANT_REVOKE_GUEST, async (runtime, peer, id, why, as) => {
    const by = requesterOf(runtime.discovery, peer, as)
    const revoked = (await guestLists.get(runtime)?.revoke(id, by, why)) ?? []
    for (const info of revoked) recordGrant(runtime.history, 'revoked', info, by, why)
    return revoked
  }),
]

async function keeperInUse(runtime: ActorRuntime): Promise<GrantKeeper | undefined> {
  const keeper = usesGrants(runtime.options.files) ? (await grantsOfActor(runtime).load(runtime)).keeper : undefined
  await keeper?.store.refresh()
  return keeper
}
