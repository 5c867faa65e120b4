import type { ActorRef } from '../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { GATEWAY_FUNCTIONS } from '../rpc/guest/guest-protocol.ts'
import type { WebPortal } from './types.ts'

interface Listed {
  readonly record: {
    readonly name: string
    readonly peerId: string
    readonly meta: { readonly groups?: readonly string[] }
  }
}

/** The actors that the gateway lets this page see. */
export class Directory {
  readonly #gateway: WebPortal
  readonly #kinds = new Map<string, { members?: Promise<ActorRef[]> | undefined; failed?: string | undefined }>()

  constructor(gateway: WebPortal) {
    this.#gateway = gateway
  }

  /** @param group default: all actors */
  async actors(group?: string): Promise<ActorRef[]> {
    // The first list has everyone. Later ones are changes.
    for await (const list of this.#gateway.stream(GATEWAY_FUNCTIONS.directory) as AsyncIterable<readonly Listed[]>)
      return list
        .filter(({ record }) => group === undefined || record.meta.groups?.includes(group))
        .map(({ record }) => ({ name: record.name, id: record.peerId }))
    return []
  }

  /** The members of a kind of entity, as read after the last failure. Each page has its own order, which spreads the load. */
  async members(kind: string, scope: CancelScope): Promise<readonly ActorRef[]> {
    const known = this.#kinds.get(kind) ?? {}
    this.#kinds.set(kind, known)
    known.members ??= this.actors(`entity:${kind}`).then((members) => {
      const ranks = new Map(members.map((member) => [member, member.id === known.failed ? 1 : Math.random()]))
      return members.sort((a, b) => ranks.get(a)! - ranks.get(b)!)
    })
    return await untilCancelled(scope, known.members)
  }

  /** Has the members read again. The one that has failed then comes last. */
  forget(kind: string, failed: ActorRef | undefined): void {
    this.#kinds.set(kind, { failed: failed?.id })
  }
}
