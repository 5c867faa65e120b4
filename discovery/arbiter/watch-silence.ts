import { showActor } from '../../node/errors/errors.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import { committeeOf, holderOf } from '../core/state/electorate.ts'
import { explainNoRoute } from '../lookup/warn-unreachable.ts'
import type { Discovery } from '../shell/discovery.ts'

/** A claim reports a silent arbiter after one claim lease, but at the latest after this time. @limit Internal */
const MAX_SILENCE_MS = 15_000
/** Silence is counted in checks, so that a pause of this process does not count. */
const CHECKS = 6

/** Why a claim gets no answer. `hasArbiter` is false while none is elected. */
export interface Silence {
  readonly hasArbiter: boolean
  readonly why: string
}

/** Reports that this actor's claims get no answer, once for each arbiter. Returns a function that stops watching. */
export function watchSilence(discovery: Discovery, report: (silence: Silence) => void): () => void {
  const { state } = discovery
  const silentChecks = new Map<string | undefined, number>()
  let { ackedAt } = state.claims
  const check = (): void => {
    if (state.claims.ackedAt !== ackedAt) silentChecks.clear()
    ackedAt = state.claims.ackedAt
    const arbiter = state.arbiter?.peerId
    if (arbiter !== undefined && !mayLackRoute(discovery, arbiter)) return
    const checks = (silentChecks.get(arbiter) ?? 0) + 1
    silentChecks.set(arbiter, checks)
    if (checks !== CHECKS) return
    const why = arbiter === undefined ? explainNoArbiter(discovery) : explainNoAnswer(discovery, arbiter)
    report({ hasArbiter: arbiter !== undefined, why })
  }
  const timer = startMeshInterval(Math.min(state.profile.claimLease, MAX_SILENCE_MS) / CHECKS, check)
  return () => stopTimer(timer)
}

/** An arbiter that is linked or suspected is slow or dead. It will answer or be replaced. */
function mayLackRoute({ state, root }: Discovery, arbiter: string): boolean {
  return arbiter !== root && !state.links.has(arbiter) && !state.liveness.suspicions.has(arbiter)
}

function explainNoAnswer(discovery: Discovery, arbiter: string): string {
  const { self, root, directory } = discovery
  const rootRef = showActor({ name: directory.get(root)?.name ?? 'an actor', id: root })
  const through = self.id === root ? '' : ` through the root ${rootRef}`
  return `the arbiter does not answer${through}: ${explainNoRoute(discovery, arbiter)}`
}

function explainNoArbiter(discovery: Discovery): string {
  const { state, self, root } = discovery
  // Only a root has links to the electors.
  const electors = self.id === root ? committeeOf(state).flatMap((seat) => holderOf(state, seat) ?? []) : []
  const unlinked = electors.includes(root) ? electors.find((id) => id !== root && !state.links.has(id)) : undefined
  const cure = unlinked === undefined ? "run 'greenroom doctor'" : explainNoRoute(discovery, unlinked)
  return `the mesh has no arbiter, which needs a majority of the electors to reach each other: ${cure}`
}
