// Tells a caller that waits for the arbiter why it gets no answer.
import { showActor } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { explainWait } from '../core/election/explain-wait.ts'
import { electorsToLink, seesQuorum } from '../core/state/electorate.ts'
import { explainNoRoute } from '../lookup/warn-unreachable.ts'
import { targetOf } from '../records/actor-info.ts'
import { LOOK } from '../shell/builtins.ts'
import type { Discovery } from '../shell/discovery.ts'

/** A silence is reported after two leases, or three if there is an arbiter, but at the latest after this time. @limit Internal */
const MAX_SILENCE_MS = 15_000
/** It is then reported again this often. @limit Internal */
const REPEAT_MS = 60_000
/** Silence is counted in checks, so that a pause of this process does not count. */
const CHECKS_A_LEASE = 3

export interface Silence {
  readonly code: 'NO_ARBITER' | 'NO_ROUTE'
  readonly why: string
}

/** Reports that there is no arbiter, or that it does not answer this actor's claims. Returns a function that stops watching. */
export function watchSilence(discovery: Discovery, report: (silence: Silence) => void): () => void {
  const { state } = discovery
  const checkMs = state.profile.lease / CHECKS_A_LEASE
  const scope = CancelScope.beside(discovery.life)
  let { ackedAt } = state.claims
  let arbiter = state.arbiter?.peerId
  let checks = 0
  const reportNoArbiter = async (): Promise<void> => {
    const why = `the mesh has no arbiter: ${await explainNoArbiter(discovery)}`
    if (!scope.cancelled) report({ code: 'NO_ARBITER', why })
  }
  const check = (): void => {
    if (state.claims.ackedAt !== ackedAt || state.arbiter?.peerId !== arbiter) checks = 0
    ackedAt = state.claims.ackedAt
    arbiter = state.arbiter?.peerId
    if (arbiter !== undefined && !mayLackRoute(discovery, arbiter)) return
    const due = Math.min((arbiter === undefined ? 2 : 3) * CHECKS_A_LEASE, Math.floor(MAX_SILENCE_MS / checkMs))
    if (++checks % Math.round(REPEAT_MS / checkMs) !== due) return
    if (arbiter === undefined) void scope.run(reportNoArbiter)
    else report({ code: 'NO_ROUTE', why: explainNoAnswer(discovery, arbiter) })
  }
  const timer = startMeshInterval(checkMs, check)
  return () => {
    stopTimer(timer)
    scope.cancel('the wait is over')
    scope.close()
  }
}

/** An arbiter that is linked or suspected is slow or dead. It will answer or be replaced. */
function mayLackRoute({ state, root }: Discovery, arbiter: string): boolean {
  const isAsked = state.claims.own.size > 0
  return isAsked && arbiter !== root && !state.links.has(arbiter) && !state.liveness.suspicions.has(arbiter)
}

function explainNoAnswer(discovery: Discovery, arbiter: string): string {
  const { self, root, directory } = discovery
  const rootRef = showActor({ name: directory.get(root)?.name ?? 'an actor', id: root })
  const through = self.id === root ? '' : ` through the root ${rootRef}`
  return `the arbiter does not answer${through}: ${explainNoRoute(discovery, arbiter)}`
}

async function explainNoArbiter(discovery: Discovery): Promise<string> {
  const { state, self, root, rpc } = discovery
  const moment = { state, now: discovery.now() }
  if (self.id === root) {
    const unlinked = seesQuorum(state) ? electorsToLink(moment).find((id) => !state.links.has(id)) : undefined
    return unlinked === undefined
      ? explainWait(moment)
      : `its electors must reach each other: ${explainNoRoute(discovery, unlinked)}`
  }
  const record = state.registry.get(root)
  // Only a root knows the roll. If it does not tell, the command asks another.
  const snapshot = record && (await ask(rpc.portal(targetOf(record)), LOOK, { limit: 0 }).catch(() => undefined))
  return snapshot?.election.waits ?? "run 'greenroom doctor'"
}
