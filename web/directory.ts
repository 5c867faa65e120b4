import { waitAtMost } from '../node/async/wait-at-most.ts'
import { ActorDied, type ActorRef } from '../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import { GATEWAY_FUNCTIONS } from '../rpc/guest/guest-protocol.ts'
import { PagePortal } from './portal.ts'
import type { Session } from './session.ts'
import type { WebPortal } from './types.ts'

/** How often a page asks the member of a running call or watch for a sign of life. */
const PROBE_MS = 2_000
/** A replica that does not answer for this long loses a page's calls and watches to another. @limit Internal */
const PAGE_MEMBER_SILENCE_MS = 4_000

interface Listed {
  readonly record: {
    readonly name: string
    readonly peerId: string
    readonly meta: { readonly groups?: readonly string[] }
  }
}

/** The actors that the gateway lets this page see. */
export class Directory {
  readonly #session: Session
  readonly #gateway: WebPortal
  /** By peer id. All calls and watches at a member share one. */
  readonly #probes = new Map<string, Promise<true>>()
  readonly #kinds = new Map<string, { members?: Promise<ActorRef[]> | undefined; failed?: string | undefined }>()

  constructor(session: Session) {
    this.#session = session
    this.#gateway = new PagePortal(session)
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
    this.#kinds.set(kind, { failed: failed?.id ?? this.#kinds.get(kind)?.failed })
  }

  /** Throws ActorDied once a member is silent while the kind has another. Nothing declares a frozen child dead. */
  async untilSilent(kind: string, member: ActorRef, scope: CancelScope): Promise<never> {
    const scopes = [scope]
    for (;;) {
      await scope.run(sleep, PROBE_MS)
      const answer = this.#probe(member)
      // The list is read between two waits, so that a slow connection is not taken for a silent member.
      for (let hasOther = false; !(await waitAtMost(PAGE_MEMBER_SILENCE_MS / 2, answer, { scopes }));) {
        if (hasOther) throw new ActorDied(member, 'it does not answer', { lost: true })
        const members = await this.actors(`entity:${kind}`).catch(() => [])
        hasOther = members.some(({ id }) => id !== member.id)
      }
    }
  }

  /** An error counts as an answer, because a call notices a death by itself. */
  #probe(member: ActorRef): Promise<true> {
    let probe = this.#probes.get(member.id)
    if (probe !== undefined) return probe
    probe = Promise.allSettled([new PagePortal(this.#session, member).describe()]).then(() => {
      setTimeout(() => this.#probes.delete(member.id), PROBE_MS / 2).unref()
      return true
    })
    this.#probes.set(member.id, probe)
    return probe
  }
}
