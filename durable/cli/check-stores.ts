import type { MeshView } from '../../cli/mesh/mesh-view.ts'
import { showCount, showName, showRef, visible } from '../../cli/output/text.ts'
import { type Finding, note, ok, problem, warning } from '../../cli/views/finding.ts'
import { askAll, type Unanswered } from '../../nursery/inspect/ask-all.ts'
import { type ActorVitals, type MemberSnapshot, readVitals } from '../../index.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { judgeTimers } from './judge-timers.ts'
import { type EntityMember, entityMembers } from './store-faults.ts'
import { type StoreReport, storeReport } from './store-report.ts'

const CHECK = 'stores'

/** A member, with its report or the reason why it gave none. */
interface Examined extends EntityMember {
  /** Escaped. It names the root too, because the actors of a deployment share one name. */
  readonly shown: string
  readonly report: StoreReport | undefined
  readonly entities: readonly EntityStats[]
  readonly unanswered: Unanswered<EntityMember> | undefined
}

/** Judges the store and timers of every actor that serves entities. Members that say the same share one finding. */
export async function checkStores(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  const members = await examine(meshView, timeoutMs)
  const mismatched = members.filter(({ fault }) => fault === 'mismatch')
  const others = members.filter(({ fault }) => fault !== 'mismatch')
  // A report may be newer than the record.
  const unusable = others.filter(({ fault, report }) => fault === 'unusable' || report?.problem !== undefined)
  const working = others.filter((member) => !unusable.includes(member))
  return [
    ...judgeUnusable(unusable),
    ...judgeMismatch(mismatched),
    ...judgeWarnings(members),
    ...judgeUnanswered(working),
    ...judgeWorking(working),
    ...judgeTimers(members.flatMap(({ shown, entities }) => entities.map((stats) => ({ ...stats, member: shown })))),
  ]
}

async function examine(meshView: MeshView, timeoutMs: number): Promise<Examined[]> {
  const actors = meshView.members()
  const read = async (member: EntityMember): Promise<ActorVitals> =>
    await readVitals(meshView.portal(member), { brief: true })
  const answers = await askAll(entityMembers(actors), read, timeoutMs)
  return answers.map((answer) => ({
    ...answer.actor,
    shown: showWithRoot(answer.actor, actors),
    report: answer.value && storeReport(answer.value),
    entities: readEntities(answer.value ?? {}),
    unanswered: answer.silent === undefined ? undefined : answer,
  }))
}

function showWithRoot(member: MemberSnapshot, actors: readonly MemberSnapshot[]): string {
  const root = member.parent === null ? undefined : actors.find(({ id }) => id === member.root)
  return root === undefined ? showRef(member) : `${showRef(member)} on ${showName(root)}`
}

function judgeUnusable(members: readonly Examined[]): Finding[] {
  const remedy = 'other replicas take the calls and timers if they can; a replica resumes when its store works again'
  const byReason = Map.groupBy(members, (member) => `${storeOf(member)}: ${whyUnusable(member)}`)
  return Array.from(byReason, ([reason, same]) => problem(CHECK, `${namesOf(same)} cannot use ${reason}`, remedy))
}

function whyUnusable({ report, unanswered }: Examined): string {
  if (report?.problem !== undefined) return visible(report.problem)
  if (unanswered === undefined) return 'it gives no reason, so it may have just recovered'
  return unanswered.isRefused ? "the reason needs the right 'see'" : `it has not said why (${unanswered.silent})`
}

/** One finding for all, because each member describes the same mismatch in other words. */
function judgeMismatch(members: readonly Examined[]): Finding[] {
  if (members.length === 0) return []
  const sides = [...Map.groupBy(members, ({ storeGroup }) => storeGroup).values()]
  const uses = sides.map((side) => `${namesOf(side)} in ${storeOf(side.find(({ report }) => report) ?? side[0]!)}`)
  const said = members.find(({ report }) => report?.problem !== undefined)?.report?.problem
  const remedy =
    said ?? "give all replicas the same 'store' or GREENROOM_STORE, which across machines must be PostgreSQL"
  return [problem(CHECK, `replicas of one kind have different stores: ${uses.join('; ')}`, visible(remedy))]
}

function judgeWarnings(members: readonly Examined[]): Finding[] {
  const texts = new Set(members.flatMap(({ report }) => report?.warnings ?? []))
  return Array.from(texts, (text) => {
    const warned = members.filter(({ report }) => report?.warnings.includes(text))
    return warning(CHECK, `the store of ${namesOf(warned)} needs attention`, visible(text))
  })
}

function judgeUnanswered(members: readonly Examined[]): Finding[] {
  const refusing = members.filter(({ unanswered }) => unanswered?.isRefused === true)
  const silent = members.filter(({ unanswered }) => unanswered?.isRefused === false)
  const findings = Array.from(
    Map.groupBy(silent, ({ unanswered }) => unanswered!.silent),
    ([why, same]) =>
      warning(CHECK, `the store of ${namesOf(same)} was not checked: ${why}`, "'greenroom describe' examines an actor"),
  )
  if (refusing.length === 0) return findings
  return [...findings, note(CHECK, `checking the store of ${namesOf(refusing)} needs the right 'see'`)]
}

function judgeWorking(members: readonly Examined[]): Finding[] {
  const healthy = members.filter(({ report }) => report?.warnings.length === 0)
  return Array.from(Map.groupBy(healthy, storeOf), ([store, same]) =>
    ok(CHECK, `${store} works for ${showCount(same.length, 'replica')}`),
  )
}

function storeOf({ report }: Examined): string {
  return report?.store === undefined ? 'a store' : `the store ${visible(report.store)}`
}

function namesOf(members: readonly Examined[]): string {
  return members.map(({ shown }) => shown).join(', ')
}
