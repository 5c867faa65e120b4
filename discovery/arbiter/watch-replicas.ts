// Tells the caller of a singleton with `replicas` why the work runs nowhere.
import { areaLog } from '../../node/actor/log.ts'
import { showActor } from '../../node/errors/errors.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import type { Tally } from '../core/state/claim-messages.ts'
import { majority } from '../core/state/token.ts'
import type { Discovery } from '../shell/discovery.ts'

/** A problem is reported once it has lasted for this many renewals. Callers come and go at every start. */
const LASTING_RENEWALS = 3

/** Warns once of each problem that lasts. Returns a function that stops watching. */
export function watchReplicas(discovery: Discovery, name: string, replicas: number): () => void {
  const { state } = discovery
  let streaks = new Map<string, number>()
  const check = (): void => {
    const replica = state.claims.own.values().find((one) => one.name === name && one.replica !== undefined)?.replica
    if (replica?.tally === undefined) return
    const problems = problemsOf(discovery, replicas, replica.tally)
    streaks = new Map(problems.map((text) => [text, (streaks.get(text) ?? 0) + 1]))
    for (const text of problems)
      if (streaks.get(text) === LASTING_RENEWALS) areaLog('discovery').warn(`the singleton '${name}' ${text}`)
  }
  const timer = startMeshInterval(state.profile.claimRenew, check)
  return () => stopTimer(timer)
}

function problemsOf({ state }: Discovery, own: number, tally: Tally): string[] {
  const show = (id: string): string => showActor({ name: state.registry.get(id)?.name ?? 'an actor', id })
  const { replicas, callers, differs } = tally
  const problems: string[] = []
  if (callers < majority(replicas)) {
    const counts = `${callers} of its ${replicas} replicas can talk, and it needs ${majority(replicas)}`
    problems.push(`waits for a majority: only ${counts}. Start or reconnect the others`)
  }
  if (differs !== undefined) {
    const theirs = differs.replicas ?? 'none'
    problems.push(
      `has replicas: ${own} here, but ${show(differs.actor)} has ${theirs}: give all callers the same number`,
    )
  }
  return problems
}
