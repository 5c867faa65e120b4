// Tells the caller of a singleton with `replicas` why the work runs nowhere, or why it may run twice after all.
import { areaLog } from '../../node/actor/log.ts'
import { showActor } from '../../node/errors/errors.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import type { Tally } from '../core/state/claim-messages.ts'
import { majority } from '../core/state/token.ts'
import type { Discovery } from '../shell/discovery.ts'

/** A problem is reported once it has lasted for this many renewals. Callers come and go at every start. */
const LASTING_RENEWALS = 3
/** The same for more callers than `replicas`, which a rollout may have for a while. */
const SURPLUS_RENEWALS = 60

/** Warns once of each problem that lasts. Returns a function that stops watching. */
export function watchReplicas(discovery: Discovery, name: string, replicas: number): () => void {
  const { state } = discovery
  let streaks = new Map<string, number>()
  let sinceSurplus = Infinity
  const check = (): void => {
    const replica = state.claims.own.values().find((one) => one.name === name && one.replica !== undefined)?.replica
    if (replica?.tally === undefined) return
    const problems = problemsOf(discovery, replicas, replica.tally)
    sinceSurplus = replica.tally.callers > replicas ? 0 : sinceSurplus + 1
    const { missing } = state.claims
    if (replica.isBacked && missing !== null && sinceSurplus < SURPLUS_RENEWALS)
      problems.push([
        `may run twice: it has had more callers than its ${replicas} replicas, and its arbiter ${missing}`,
        1,
      ])
    streaks = new Map(problems.map(([text]) => [text, (streaks.get(text) ?? 0) + 1]))
    for (const [text, renewals] of problems)
      if (streaks.get(text) === renewals) areaLog('discovery').warn(`the singleton '${name}' ${text}`)
  }
  const timer = startMeshInterval(state.profile.claimRenew, check)
  return () => stopTimer(timer)
}

function problemsOf({ state }: Discovery, own: number, tally: Tally): [text: string, renewals: number][] {
  const show = (id: string): string => showActor({ name: state.registry.get(id)?.name ?? 'an actor', id })
  const { replicas, callers, differs } = tally
  const problems: [string, number][] = []
  if (callers < majority(replicas)) {
    const counts = `${callers} of its ${replicas} replicas can talk, and it needs ${majority(replicas)}`
    problems.push([`waits for a majority: only ${counts}. Start or reconnect the others`, LASTING_RENEWALS])
  }
  if (differs !== undefined) {
    const theirs = differs.replicas ?? 'none'
    const text = `has replicas: ${own} here, but ${show(differs.actor)} has ${theirs}: give all callers the same number`
    problems.push([text, LASTING_RENEWALS])
  }
  if (callers > replicas)
    problems.push([
      `has ${callers} callers, so a partition can make it run twice: raise replicas from ${replicas}`,
      SURPLUS_RENEWALS,
    ])
  return problems
}
