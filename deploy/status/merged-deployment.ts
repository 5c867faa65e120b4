// Merges what the hosts say about one deployment. It is pure.
import { type DeploymentStatus, readyReleasesOf, type Release, releasesOf, runsAlike } from '../records/deployment.ts'
import { mustRevert } from '../policy/next-step.ts'
import type { Seen } from '../policy/place-rollout.ts'
import { compareHosts, distinctHosts, holdersOf, type Host, isEligible, missedHostsOf } from '../policy/placement.ts'
import { emptyPlan, type HostRef, mergePlans, newestFirst, type Plan } from '../policy/plan.ts'

/** One host's answer to `deployments`. */
export interface HostDeployments {
  readonly host: Host
  readonly deployments: readonly DeploymentStatus[]
}

/** A deployment across the mesh. */
export interface Deployment extends Seen {
  readonly name: string
  /** The highest serial of any record. */
  readonly serial: number
  /** The latest release that any host runs, or else keeps. */
  readonly latest: Release | undefined
  /** The hosts that have a record. */
  readonly records: readonly { readonly host: HostRef; readonly status: DeploymentStatus }[]
}

/** @param answers only from the hosts that have answered */
export function deploymentOf(name: string, answers: readonly HostDeployments[]): Deployment {
  const records = answers.flatMap(({ host, deployments }) =>
    deployments
      .filter((status) => status.name === name)
      .map((status) => ({ host: { name: host.name, id: host.id }, status })),
  )
  const statuses = records.map(({ status }) => status)
  const known = statuses.map((status) => status.plan).reduce(mergePlans, emptyPlan(name))
  const rollouts = statuses.flatMap(readyReleasesOf).map(({ rollout }) => rollout)
  const plan = mergePlans(known, { ...emptyPlan(name), rollouts })

  const up = byLoad(answers)
  const serial = Math.max(0, ...statuses.map((status) => status.serial))
  const hosts = wantedHosts(plan, up)
  const running = records.filter(({ status }) => status.state !== 'undeployed').map(({ host }) => host)
  const currents = statuses.flatMap(({ current }) => current ?? [])
  const stays = ({ rollout }: Release): boolean => !mustRevert(rollout)
  const latest = latestOf(currents.filter(stays)) ?? latestOf(currents) ?? latestOf(statuses.flatMap(releasesOf))
  return { name, serial, plan, up, hosts, running, latest, records }
}

export function statusOn({ records }: Deployment, { id }: HostRef): DeploymentStatus | undefined {
  return records.find(({ host }) => host.id === id)?.status
}

/** A host that lacked the release of a rollback has that rollout too, but a lower serial. */
export function latestOf(releases: readonly (Release | undefined)[]): Release | undefined {
  const known = releases.filter((release) => release !== undefined)
  return known.sort((a, b) => newestFirst(a.rollout, b.rollout) || b.serial - a.serial)[0]
}

export function isSameRelease(a: Release | undefined, b: Release | undefined): boolean {
  return a !== undefined && b !== undefined && (a.id === b.id || runsAlike(a, b))
}

function byLoad(answers: readonly HostDeployments[]): Host[] {
  const loads = answers.map(({ host, deployments }) => ({
    host,
    load: deployments.filter(({ current }) => current !== undefined).length,
  }))
  return loads.toSorted((a, b) => a.load - b.load || compareHosts(a.host, b.host)).map(({ host }) => host)
}

function wantedHosts(plan: Plan, up: readonly Host[]): HostRef[] {
  const keep = plan.rule?.keep
  const present = keep?.count === 'all' ? up.filter((host) => isEligible(plan, host)) : holdersOf(plan, up)
  return distinctHosts([...present, ...missedHostsOf(plan, up)])
}
