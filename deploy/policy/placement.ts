// Which hosts should run a deployment.
import { type Described, holds } from '../../discovery/lookup/conditions.ts'
import { type Assignment, assignmentsOf, type HostRef, type Keep, type Plan, type Selector } from './plan.ts'

/** A host that is up. */
export interface Host extends HostRef, Described {}

export function selects({ hosts, where }: Selector, host: Host): boolean {
  return findHost(hosts, host) !== undefined || (where.length > 0 && holds(where, host, host.name))
}

/** How many hosts `--keep` asks for. */
export function countOf({ count }: Keep): number {
  return count === 'all' ? Infinity : count
}

/** Whether `--keep` may put the deployment on a host. */
export function isEligible({ rule, hosts }: Plan, host: Host): boolean {
  if (rule?.keep === undefined || !selects(rule.keep.on, host)) return false
  return !hosts.some(({ id, isRemoved }) => id === host.id && isRemoved)
}

/** The hosts that are up and should run it, the most senior first. With `--keep`, others may have yet to join them. */
export function holdersOf(plan: Plan, up: readonly Host[]): Host[] {
  const keep = plan.rule?.keep
  if (keep === undefined) return up.filter((host) => assignmentOf(plan, host, up)?.isRemoved === false)
  return assignmentsOf(plan)
    .toSorted((a, b) => a.rank - b.rank || compareHosts(a, b))
    .flatMap(({ id }) => up.find((host) => host.id === id) ?? [])
    .filter((host) => isEligible(plan, host))
    .slice(0, countOf(keep))
}

/** The hosts that are away and should run it. A host that `--keep N` has replaced is not missed. */
export function missedHostsOf(plan: Plan, up: readonly Host[]): HostRef[] {
  const keep = plan.rule?.keep
  if (keep !== undefined && holdersOf(plan, up).length >= countOf(keep)) return []
  const assigned = assignmentsOf(plan)
  const isLatestOfName = (host: Assignment): boolean => assigned.find(({ name }) => name === host.name) === host
  return assigned.filter((host) => !host.isRemoved && findHost(up, host) === undefined && isLatestOfName(host))
}

/** A host's own assignment, or else that of an absent host with its name. */
export function assignmentOf(plan: Plan, host: HostRef, up: readonly HostRef[]): Assignment | undefined {
  const hosts = assignmentsOf(plan)
  const own = hosts.find(({ id }) => id === host.id)
  return own ?? hosts.find(({ name, id }) => name === host.name && !up.some((other) => other.id === id))
}

/** By id, or else by name: a root that does not keep its identity comes back with a new id. */
export function findHost<T extends HostRef>(hosts: readonly T[], { id, name }: HostRef): T | undefined {
  return hosts.find((host) => host.id === id) ?? hosts.find((host) => host.name === name)
}

export function includesHost(hosts: readonly HostRef[], { id }: HostRef): boolean {
  return hosts.some((host) => host.id === id)
}

/** Without repeats, in the order of a rollout. */
export function distinctHosts(hosts: readonly HostRef[]): HostRef[] {
  return [...new Map(hosts.map(({ name, id }) => [id, { name, id }])).values()].sort(compareHosts)
}

const NAMES = new Intl.Collator('en', { numeric: true })

export function compareHosts(a: HostRef, b: HostRef): number {
  return NAMES.compare(a.name, b.name) || (a.id < b.id ? -1 : 1)
}
