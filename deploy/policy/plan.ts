// What the hosts of a mesh agree on about one deployment. Copies of a plan can be merged in any order, and any number
// of times, with the same result. So no host needs to lead. docs/internals/rollouts.md explains the whole protocol.
import type { Condition } from '../../discovery/lookup/conditions.ts'

/** Good releases that a host keeps for rollbacks. @limit Internal */
const KEPT_RELEASES = 5
/** A plan lists this many of the latest rollouts, and those of kept releases up to the second number. @limit Internal, with MAX_ROLLOUTS */
const RECENT_ROLLOUTS = 20
export const MAX_ROLLOUTS = 200
/** Hosts of one deployment. A command refuses more. @limit Deployments */
export const MAX_DEPLOYMENT_HOSTS = 1_024
/** Characters that a plan keeps of the reason why a rollout failed. @limit Internal */
export const MAX_FAULT_TEXT = 4_000

/** A root with `allowCode`. */
export interface HostRef {
  readonly name: string
  readonly id: string
}

/** The value of `--on`: the named hosts, and those that meet all conditions. */
export interface Selector {
  readonly hosts: readonly HostRef[]
  readonly where: readonly Condition[]
}

/** The place of a command among all others. */
export interface Stamped {
  /** Its time in milliseconds, but above every stamp that it saw. So clocks only order commands across a partition. */
  readonly stamp: number
  readonly serial: number
}

/** In a merge, the later word wins. `untried` is a stored rollout from before there were trials. */
export const OUTCOMES = ['untried', 'on trial', 'interrupted', 'passed', 'failed'] as const

export interface Verdict {
  readonly outcome: (typeof OUTCOMES)[number]
  /** Set if it failed or was interrupted. The host is given by its name. */
  readonly fault?: { readonly host?: string | undefined; readonly why: string } | undefined
}

/** The number of migrations of each entity kind. */
export type StateVersions = readonly (readonly [kind: string, version: number])[]

/** When each variable was last set. */
export interface VariableStamps {
  /** The stamp of the last command that replaced all variables. */
  readonly all: number
  /** The variables that later commands have set or removed, in the order of their names. */
  readonly names: readonly (readonly [name: string, stamp: number])[]
}

/** One deploy or rollback. It holds neither code nor settings, so a plan alone cannot make a host run anything new. */
export interface Rollout extends Stamped, Verdict {
  readonly id: string
  /** The id of its release. */
  readonly release: string
  /** The version on its first host. */
  readonly version: string
  readonly by: string
  readonly at: number
  /** Set if `--on` has limited it to some hosts. */
  readonly only?: Selector | undefined
  /** Set in a rollback: the serial of the deploy that the release came from. */
  readonly origin?: number | undefined
  /** Set in a rollback to a good release, which need not wait out another trial. */
  readonly isProven?: boolean | undefined
  /** The values of `--trial` and `--revert`. */
  readonly trialMs?: number | undefined
  readonly reverts?: boolean | undefined
  readonly stateVersions?: StateVersions | undefined
  /** When its variables were set. A stored rollout may lack it, also on only some hosts. */
  readonly variableStamps?: VariableStamps | undefined
}

/** The latest word on whether one host has the deployment. */
export interface Assignment extends HostRef, Stamped {
  /** 0 if a command chose the host. A host that joins by itself takes the next number. The highest is surplus first. */
  readonly rank: number
  /** Set by `undeploy --on`. */
  readonly isRemoved: boolean
}

/** The values of `--keep` and its `--on`. */
export interface Keep {
  readonly count: number | 'all'
  readonly on: Selector
}

export interface Plan {
  readonly name: string
  /** The last undeploy from all hosts. It cancels everything before it. */
  readonly undeployed?: Stamped | undefined
  /** The last command that set, renewed or cleared `--keep`. It cancels earlier assignments, but no removal. */
  readonly rule?: (Stamped & { readonly keep?: Keep | undefined }) | undefined
  /** The assignments by commands. All lists have the newest first. */
  readonly hosts: readonly Assignment[]
  /** The hosts that have joined under the rule. They are apart, so that none overrides a removal that it has not seen. */
  readonly joined?: readonly Assignment[] | undefined
  readonly rollouts: readonly Rollout[]
}

export function emptyPlan(name: string): Plan {
  return { name, hosts: [], rollouts: [] }
}

export function mergePlans(a: Plan, b: Plan): Plan {
  const undeployed = later(a.undeployed, b.undeployed)
  const stands = ({ stamp }: Stamped): boolean => undeployed === undefined || stamp > undeployed.stamp
  const latestRule = later(a.rule, b.rule)
  const rule = latestRule !== undefined && stands(latestRule) ? latestRule : undefined
  const hosts = mergeLists(a.hosts, b.hosts, later).filter(stands).slice(0, MAX_DEPLOYMENT_HOSTS)
  const joined = mergeLists(a.joined ?? [], b.joined ?? [], later)
    .filter((host) => stands(host) && host.stamp >= (rule?.stamp ?? 0))
    .slice(0, MAX_DEPLOYMENT_HOSTS)
  const rollouts = withoutOldRollouts(mergeLists(a.rollouts, b.rollouts, mergeRollouts).filter(stands))
  return { name: a.name, undeployed, rule, hosts, joined, rollouts }
}

/** The assignments that the rule has not cancelled. The plan keeps the others, because each may override a removal. */
export function assignmentsOf({ hosts, joined = [], rule }: Plan): Assignment[] {
  const ordered = hosts.filter(({ isRemoved, stamp }) => isRemoved || stamp >= (rule?.stamp ?? 0))
  const ids = new Set(ordered.map(({ id }) => id))
  return [...ordered, ...joined.filter(({ id }) => !ids.has(id))].slice(0, MAX_DEPLOYMENT_HOSTS)
}

/** Merges two reports of one rollout. */
export function mergeRollouts(a: Rollout, b: Rollout): Rollout {
  if (a.variableStamps === undefined && b.variableStamps !== undefined) return mergeRollouts(b, a)
  if (a.variableStamps !== undefined && b.variableStamps === undefined)
    return mergeRollouts(a, { ...b, variableStamps: a.variableStamps })
  const order =
    OUTCOMES.indexOf(a.outcome) - OUTCOMES.indexOf(b.outcome) ||
    Number(a.stateVersions !== undefined) - Number(b.stateVersions !== undefined)
  if (order === 0) return later(a, b)
  return order > 0 ? a : b
}

/** Whether hosts take its release from each other. A rollback to a good release needs no verdict from its command. */
export function spreads({ outcome, isProven }: Rollout): boolean {
  return outcome === 'passed' || (isProven === true && (outcome === 'interrupted' || outcome === 'untried'))
}

/** Whether a host may stay on its release, or return to it. */
export function isGood(rollout: Rollout): boolean {
  return spreads(rollout) || rollout.outcome === 'untried'
}

export function isBad(rollout: Rollout): boolean {
  return rollout.outcome !== 'on trial' && !isGood(rollout)
}

/** The rollouts of the last five releases. Bad releases push no good one out. @param rollouts the newest first */
export function keptRollouts(rollouts: readonly Rollout[]): Rollout[] {
  const kept = new Set([...lastReleases(rollouts), ...lastReleases(rollouts.filter(isGood))])
  return rollouts.filter((rollout) => kept.has(rollout))
}

/** All the commands that a plan remembers. */
export function changesOf(plan: Plan): Stamped[] {
  return [plan.undeployed, plan.rule, ...plan.hosts, ...plan.rollouts].filter((change) => change !== undefined)
}

export function latestStamp(plan: Plan): number {
  return Math.max(0, ...changesOf(plan).map(({ stamp }) => stamp))
}

/** @param now milliseconds since the epoch */
export function nextStamp(plan: Plan, now: number): number {
  return Math.max(latestStamp(plan) + 1, now)
}

export function newestFirst(a: Stamped & { readonly id: string }, b: Stamped & { readonly id: string }): number {
  return b.stamp - a.stamp || Number(b.id > a.id) - Number(b.id < a.id)
}

/** JSON that is equal for equal values, whatever the order of their fields. */
export function canonical(value: unknown): string {
  return JSON.stringify(value ?? null, (_key, part: unknown) => {
    if (typeof part !== 'object' || part === null || Array.isArray(part)) return part
    return Object.fromEntries(Object.entries(part).toSorted(([a], [b]) => (a < b ? -1 : 1)))
  })
}

/** All hosts must break a tie in the same way. */
function later<T extends Stamped | undefined>(a: T, b: T): T {
  if (a === undefined || b === undefined || a === b) return a ?? b
  if (a.stamp !== b.stamp) return a.stamp > b.stamp ? a : b
  return canonical(a) >= canonical(b) ? a : b
}

function mergeLists<T extends Assignment | Rollout>(a: readonly T[], b: readonly T[], merge: (a: T, b: T) => T): T[] {
  const byId = new Map<string, T>()
  for (const entry of [...a, ...b]) byId.set(entry.id, merge(byId.get(entry.id) ?? entry, entry))
  return [...byId.values()].toSorted(newestFirst)
}

/** Many deploys to some hosts must not push out the good releases of the others. */
function withoutOldRollouts(rollouts: readonly Rollout[]): readonly Rollout[] {
  if (rollouts.length <= RECENT_ROLLOUTS) return rollouts
  const byHosts = Map.groupBy(rollouts.filter(isGood), ({ only, outcome }) => canonical([only, outcome]))
  const kept = new Set([...byHosts.values()].flatMap(lastReleases))
  return rollouts.filter((rollout, index) => index < RECENT_ROLLOUTS || kept.has(rollout)).slice(0, MAX_ROLLOUTS)
}

/** The newest rollout of each of the newest releases. */
function lastReleases(rollouts: readonly Rollout[]): Rollout[] {
  const byRelease = Map.groupBy(rollouts, ({ release }) => release)
  return Array.from(byRelease.values(), ([newest]) => newest!).slice(0, KEPT_RELEASES)
}
