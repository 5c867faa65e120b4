import { type ActorVitals, type MemberSnapshot, readVitals } from '../../observe.ts'
import { askAll, type Unanswered } from '../../nursery/inspect/ask-all.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showCount, showName, showRef, visible } from '../kit/output/text.ts'
import { type Finding, note, ok, problem, warning } from '../kit/views/finding.ts'
import { checkBlockedSteps, judgePauses, judgeRuns } from './judge-runs.ts'
import { judgeTimers } from './judge-timers.ts'
import { type EntityReplica, entityReplicas } from './store-faults.ts'
import { storeReport, type StoreReport } from './store-report.ts'

const CHECK = 'stores'

/** A replica, with its report or the reason why it gave none. */
interface Examined extends EntityReplica {
  /** Escaped. It names the root too, because the actors of a deployment share one name. */
  readonly shown: string
  readonly report: StoreReport | undefined
  readonly entities: readonly EntityStats[]
  readonly unanswered: Unanswered<EntityReplica> | undefined
}

/** Judges the store and timers of every actor that serves entities. Replicas that say the same share one finding. */
export async function checkStores(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  const replicas = await examine(meshView, timeoutMs)
  const mismatched = replicas.filter(({ fault }) => fault === 'mismatch')
  const others = replicas.filter(({ fault }) => fault !== 'mismatch')
  // A replica's answer may name a problem that its discovery record does not show yet.
  const unusable = others.filter(({ fault, report }) => fault === 'unusable' || report?.problem !== undefined)
  const working = others.filter((replica) => !unusable.includes(replica))
  const workers = working.filter(({ entities }) => entities.some(({ runs }) => (runs?.running ?? 0) > 0))
  return [
    ...judgeUnusable(unusable),
    ...judgeMismatch(mismatched),
    ...judgeWarnings(replicas),
    ...judgeUnanswered(working),
    ...judgeWorking(working),
    ...judgeStandbys(working),
    ...judgeTimers(replicas.flatMap(({ shown, entities }) => entities.map((stats) => ({ ...stats, replica: shown })))),
    ...judgeRuns(replicas.flatMap(({ entities }) => entities)),
    ...judgePauses(replicas.flatMap(({ entities }) => entities)),
    ...(await checkBlockedSteps(meshView, workers, timeoutMs)),
  ]
}

async function examine(meshView: MeshView, timeoutMs: number): Promise<Examined[]> {
  const actors = meshView.members()
  const read = async (replica: EntityReplica): Promise<ActorVitals> =>
    await readVitals(meshView.portal(replica), { brief: true })
  const answers = await askAll(entityReplicas(actors), read, timeoutMs)
  return answers.map((answer) => ({
    ...answer.actor,
    shown: showWithRoot(answer.actor, actors),
    report: answer.value && storeReport(answer.value),
    entities: readEntities(answer.value ?? {}),
    unanswered: answer.silent === undefined ? undefined : answer,
  }))
}

function showWithRoot(replica: MemberSnapshot, actors: readonly MemberSnapshot[]): string {
  const root = replica.parent === null ? undefined : actors.find(({ id }) => id === replica.root)
  return root === undefined ? showRef(replica) : `${showRef(replica)} on ${showName(root)}`
}

function judgeUnusable(replicas: readonly Examined[]): Finding[] {
  const remedy =
    'other replicas take the calls and timers if they can; a replica resumes by itself when the cause is gone'
  const byReason = Map.groupBy(replicas, (replica) => `${storeOf(replica)}: ${whyUnusable(replica)}`)
  return Array.from(byReason, ([reason, same]) => problem(CHECK, `${namesOf(same)} cannot use ${reason}`, remedy))
}

function whyUnusable({ report, unanswered }: Examined): string {
  if (report?.problem !== undefined) return visible(report.problem)
  if (unanswered === undefined) return 'it gives no reason, so it may have just recovered'
  return unanswered.isRefused ? "the reason needs the right 'see'" : `it has not said why (${unanswered.silent})`
}

/** One finding for all, because each replica describes the same mismatch in other words. */
function judgeMismatch(replicas: readonly Examined[]): Finding[] {
  if (replicas.length === 0) return []
  const sides = [...Map.groupBy(replicas, ({ storeGroup }) => storeGroup).values()]
  const uses = sides.map((side) => `${namesOf(side)} in ${storeOf(side.find(({ report }) => report) ?? side[0]!)}`)
  const said = replicas.find(({ report }) => report?.problem !== undefined)?.report?.problem
  const remedy =
    said ?? "give all replicas the same 'store' or GREENROOM_STORE, which across machines must be PostgreSQL"
  return [problem(CHECK, `replicas of one kind have different stores: ${uses.join('; ')}`, visible(remedy))]
}

function judgeWarnings(replicas: readonly Examined[]): Finding[] {
  const texts = new Set(replicas.flatMap(({ report }) => report?.warnings ?? []))
  return Array.from(texts, (text) => {
    const warned = replicas.filter(({ report }) => report?.warnings.includes(text))
    return warning(CHECK, `the store of ${namesOf(warned)} needs attention`, visible(text))
  })
}

function judgeUnanswered(replicas: readonly Examined[]): Finding[] {
  const refusing = replicas.filter(({ unanswered }) => unanswered?.isRefused === true)
  const silent = replicas.filter(({ unanswered }) => unanswered?.isRefused === false)
  const findings = Array.from(
    Map.groupBy(silent, ({ unanswered }) => unanswered!.silent),
    ([why, same]) =>
      warning(CHECK, `the store of ${namesOf(same)} was not checked: ${why}`, "'greenroom describe' examines an actor"),
  )
  if (refusing.length === 0) return findings
  return [...findings, note(CHECK, `checking the store of ${namesOf(refusing)} needs the right 'see'`)]
}

function judgeWorking(replicas: readonly Examined[]): Finding[] {
  const healthy = replicas.filter(({ report }) => report?.warnings.length === 0)
  return Array.from(Map.groupBy(healthy, storeOf), ([store, same]) =>
    ok(CHECK, `${store} works for ${showCount(same.length, 'replica')}`),
  )
}

/** One finding for each store. Without a standby it is only a note, because a provider may replicate the disk instead. */
function judgeStandbys(replicas: readonly Examined[]): Finding[] {
  const cure = 'see "Failover" in docs/operations/stores.md'
  const reports = replicas.flatMap((replica) => {
    const standby = replica.entities[0]?.standby
    return standby === undefined ? [] : [[storeOf(replica), standby] as const]
  })
  return Array.from(new Map(reports), ([store, standby]) => {
    if (standby === 'synchronous') return note('standby', `${store} has a synchronous standby`)
    if (standby === 'none') return note('standby', `${store} has no synchronous standby, nor any other`, cure)
    return note('standby', `${store} has no synchronous standby, so a failover can lose acknowledged calls`, cure)
  })
}

function storeOf({ report }: Examined): string {
  return report?.store === undefined ? 'a store' : `the store ${visible(report.store)}`
}

function namesOf(replicas: readonly Examined[]): string {
  return replicas.map(({ shown }) => shown).join(', ')
}
