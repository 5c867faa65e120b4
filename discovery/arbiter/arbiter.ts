import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { withNamedWait } from '../../node/scopes/waits.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { type ActorInfo, infoOf, targetOf } from '../records/actor-info.ts'
import { changesOf } from '../lookup/changes.ts'
import type { Token } from '../core/state/token.ts'
import { memberDiscovery, type Discovery } from '../shell/discovery.ts'

/** The elected arbiter and the term it was elected in. */
export interface Arbiter {
  readonly portal: Portal
  /**
   * Increases with every election, as the term of a {@link FencingToken} does. Commands and snapshots count a mesh's
   * elections from 1. This adds the time of its founding, in milliseconds since 1970.
   */
  readonly term: number
  /** Always false, since only one side of a partition has an arbiter. */
  readonly provisional: boolean
}

/** An item of {@link watchArbiter}. `actor` is undefined while the mesh has no arbiter. */
export interface ArbiterChange {
  readonly term: number
  readonly provisional: boolean
  readonly actor: ActorInfo | undefined
}

/**
 * Returns the mesh's elected arbiter, which may be this actor. Waits while there is none, for example in a partition
 * without a majority of the electors. A cancel point.
 *
 * @throws Cancelled when the scope is cancelled; use `failAfter` for a timeout
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * const { portal, term } = await getArbiter()
 * console.log(`${portal.name} is the arbiter in term ${term}`)
 * ```
 */
export async function getArbiter(): Promise<Arbiter> {
  const scope = currentScope()
  const discovery = memberDiscovery()
  return await withNamedWait('waiting for an arbiter', async () => {
    for (;;) {
      scope.throwIfCancelled()
      const { arbiter: token, registry, election } = discovery.state
      const record = token === null ? undefined : registry.get(token.peerId)
      if (token !== null && record !== undefined)
        return {
          portal: discovery.rpc.portal(targetOf(record)),
          term: token.term + election.offset,
          provisional: false,
        }
      await nextEvent(discovery)
    }
  })
}

/**
 * Yields the current arbiter, then every change. A cancel point.
 *
 * @throws LimitExceeded when the consumer lags more than 10,000 changes behind
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * for await (const { term, actor } of watchArbiter()) console.log(term, actor?.name ?? 'nobody')
 * ```
 */
export function watchArbiter(): AsyncGenerator<ArbiterChange, never> {
  const discovery = memberDiscovery()
  const describe = (token: Token | null): ArbiterChange => {
    const { registry, election } = discovery.state
    const record = token === null ? undefined : registry.get(token.peerId)
    return {
      term: (token?.term ?? election.term) + election.offset,
      actor: record && infoOf(record),
      provisional: false,
    }
  }
  return changesOf(discovery.life, (push) => ({
    present: [describe(discovery.state.arbiter)],
    unsubscribe: discovery.onEvent((event) => {
      if (event.type === 'arbiter') push(describe(event.token))
    }),
  }))
}

async function nextEvent(discovery: Discovery): Promise<void> {
  const event = Promise.withResolvers<void>()
  const unlisten = discovery.onEvent(() => event.resolve())
  await waitAtMost(Infinity, event.promise, { scopes: [currentScope(), discovery.life] }).finally(unlisten)
}
