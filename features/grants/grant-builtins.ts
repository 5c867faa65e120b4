import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { readReason, requesterOf } from '../../nursery/runtime/requester.ts'
import { usesGrants } from './grant-folders.ts'
import type { GrantKeeper } from './grant-keeper.ts'
import { guestLists } from './guest-lists.ts'
import { recordGrant } from './record-access.ts'
import { grantsOfActor } from './lazy-grants.ts'

type GrantBuiltins = Pick<BuiltinTable, Extract<keyof BuiltinTable, `grant${string}` | 'checkCall'>>

export function grantBuiltins(runtime: ActorRuntime): GrantBuiltins {
  const { options } = runtime
  const grants = grantsOfActor(runtime)
  const keeperInUse = async (): Promise<GrantKeeper | undefined> => {
    const keeper = usesGrants(options.files) ? (await grants.load(runtime)).keeper : undefined
    await keeper?.store.refresh()
    return keeper
  }
  return {
    // The guard has done the work.
    checkCall: () => {},
    grantOffer: async (_peer, kind, bytes, to) => {
      // Every root is offered each grant. A machine without a machine key cannot be its holder.
      if (kind === 'grant' && to !== runtime.self.id && !usesGrants(options.files)) return false
      return await (await grants.load(runtime)).offer(kind, bytes)
    },
    grantRevocations: async (_peer, issuer, known) => (await keeperInUse())?.revocationsFor(issuer, known) ?? [],
    grantUpdate: async (peer, revoked, held) => {
      if (peer !== options.parent?.id && peer !== options.owner?.id)
        throw new InvalidArgument(`only the parent or owner of ${options.name} may call grantUpdate`)
      await (await grants.load(runtime)).receiveUpdate(revoked, held)
    },
    grantList: async () => {
      // An open root would tell every member what its machine's other programs have granted.
      const store = grants.isRequired ? (await keeperInUse())?.store : undefined
      const issued = [...(store?.grants.values() ?? [])].filter(
        ({ issuer, at }) => issuer === store!.machine.peerId && (at ?? options.name) === options.name,
      )
      return [...issued.map((chain) => store!.infoOf(chain)), ...((await guestLists.get(runtime)?.list()) ?? [])]
    },
    grantRevokeGuest: async (peer, id, why, as) => {
      const by = requesterOf(runtime.discovery, peer, as)
      const revoked = (await guestLists.get(runtime)?.revoke(option.string(128)(id, 'id'), by, readReason(why))) ?? []
      for (const info of revoked) recordGrant(runtime.history, 'revoked', info, by, readReason(why))
      return revoked
    },
  }
}
