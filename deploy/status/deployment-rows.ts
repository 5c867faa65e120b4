// Merges what the hosts say into one view. It is pure.
import { type Activity, type DeploymentRecord, type DeploymentStatus, releasesOf } from '../records/deployment.ts'
import type { InstanceStatus } from '../records/instance-status.ts'
import { type Deployment, deploymentOf, type HostDeployments, isSameRelease, statusOn } from './merged-deployment.ts'
import { isFor } from '../policy/next-step.ts'
import { distinctHosts, includesHost, isEligible } from '../policy/placement.ts'
import { type HostRef, spreads } from '../policy/plan.ts'
import { type RolloutStatus, rolloutStatus, waitingHosts } from './rollout-status.ts'

/** A deployment on one host, as `greenroom deployments --json` prints it. */
export interface DeploymentRow {
  readonly name: string
  readonly host: HostRef
  /**
   * `away`: others name the host, but it has not answered. `missing`: it has answered, and lacks the deployment.
   * `spare`: it has the release, and `--keep N` does not need it now. `stopping`: it drains the deployment.
   */
  readonly state: Exclude<DeploymentStatus['state'], 'undeployed'> | 'away' | 'missing' | 'spare' | 'stopping'
  /** Whether the host has missed the latest deploy, rollback or undeploy. False while it is away. */
  readonly behind: boolean
  /** The full id. This and the fields down to `variables` are null or empty if the host has not told them. */
  readonly version: string | null
  readonly previous: string | null
  readonly groups: readonly string[]
  readonly main: string | null
  readonly by: string | null
  /** Milliseconds since the epoch. */
  readonly at: number | null
  readonly port: number | null
  /** The names of its variables. */
  readonly variables: readonly string[]
  /** How many processes it should have on the host, and how many of them serve. */
  readonly instances: number
  readonly ready: number
  /** The peer id of a deployed file's first running actor. */
  readonly actor: string | null
  readonly restarts: number
  /** The last error, also if it runs again. It may have several lines. */
  readonly problem: string | null
  /** Set if the actor or a descendant cannot use the store of its entities, or has another one than other members. */
  readonly storeFault: 'unusable' | 'mismatch' | null
  /** Each instance, and why it is unhealthy. */
  readonly health: readonly (Omit<InstanceStatus, 'problem'> & { readonly problem: string | null })[]
  readonly activity: RowActivity | null
  /** Whether the host runs a release that has failed its trial, on any host. */
  readonly failedTrial: boolean
  /** These two are the same in all rows of a deployment. */
  readonly rollout: RolloutStatus | null
  readonly keep: KeepStatus | null
}

interface RowActivity {
  /** `waiting`: the rollout in progress has yet to reach the host. */
  readonly type: Activity['type'] | 'waiting'
  /** The version that it is heading for, and why the last attempt has failed. */
  readonly version: string | null
  readonly problem: string | null
}

interface KeepStatus {
  readonly count: number | 'all'
  /** The words of `--on`. */
  readonly on: readonly string[]
  /** How many more hosts should have it. `all` asks for at least one. */
  readonly short: number
}

/** The rows of all deployments, by name and then by host. @param answers only from the hosts that have answered */
export function deploymentRows(answers: readonly HostDeployments[]): DeploymentRow[] {
  return deploymentNames(answers).flatMap((name) => rowsOf(deploymentOf(name, answers)))
}

/** Includes the deployments that run nowhere. */
export function deploymentNames(answers: readonly HostDeployments[]): string[] {
  return [...new Set(answers.flatMap(({ deployments }) => deployments.map(({ name }) => name)))].sort()
}

const STORE_FAULT_WORDS = { unusable: 'no store', mismatch: 'split store' } as const

/** A row's state in a few words, such as `running`, `unhealthy 1/2` or `running, catching up`. */
export function showState(row: DeploymentRow): string {
  const { state, activity, storeFault, instances, ready } = row
  if (state === 'missing' && activity?.type === 'waiting') return 'waiting'
  const first = state === 'running' && isUnhealthy(row) ? 'unhealthy' : state
  const words: string[] = [instances > 1 ? `${first} ${ready}/${instances}` : first]
  if (storeFault !== null) words.push(STORE_FAULT_WORDS[storeFault])
  if (isChanging(row)) words.push(activity!.type)
  else if (row.failedTrial) words.push('failed trial')
  else if (row.behind) words.push('behind')
  return words.join(', ')
}

export function isUnhealthy({ health }: DeploymentRow): boolean {
  return health.some(({ state }) => state === 'unhealthy')
}

/** A host that only copies old releases is where it should be. */
export function isChanging({ state, activity }: DeploymentRow): boolean {
  return activity !== null && (activity.type !== 'copying' || state === 'missing')
}

function rowsOf(deployment: Deployment): DeploymentRow[] {
  const { name, plan, up, hosts, running, records } = deployment
  const waiting = waitingHosts(deployment)
  const eligible = up.filter((host) => isEligible(plan, host))
  const busy = records.filter(({ status }) => status.activity !== undefined).map(({ host }) => host)
  const shared = { rollout: rolloutStatus(deployment), keep: keepStatus(deployment) }
  return distinctHosts([...hosts, ...running, ...waiting, ...eligible, ...busy]).map((host) => {
    const status: Partial<DeploymentStatus> = statusOn(deployment, host) ?? {}
    const state = stateOn(deployment, host)
    const { current, ready = 0, actor = null, restarts = 0, problem = null } = status
    const isWanted = includesHost(hosts, host)
    const mayRun = isWanted || includesHost(eligible, host) || current?.rollout.outcome === 'on trial'
    const isLevel = mayRun && isSameRelease(current, deployment.latest)
    return {
      name,
      host,
      state,
      behind: current === undefined ? isWanted && (state === 'missing' || state === 'starting') : !isLevel,
      ...releaseFields(status),
      ready,
      actor,
      restarts,
      problem,
      storeFault: null,
      health: (status.health ?? []).map((instance) => ({ ...instance, problem: instance.problem ?? null })),
      activity: activityOf(status.activity, includesHost(waiting, host)),
      failedTrial: plan.rollouts.some(({ id, outcome }) => id === current?.rollout.id && outcome === 'failed'),
      ...shared,
    }
  })
}

function stateOn(deployment: Deployment, ref: HostRef): DeploymentRow['state'] {
  const { plan, up, hosts } = deployment
  const host = up.find(({ id }) => id === ref.id)
  if (host === undefined) return 'away'
  const status = statusOn(deployment, host)
  if (status === undefined) return 'missing'
  if (status.state !== 'undeployed') return status.state

  const { type, problem } = status.activity ?? {}
  if (type === 'retiring') return 'stopping'
  if (type === 'deploying' || type === 'catching up') return problem === undefined ? 'starting' : 'missing'
  const next = plan.rollouts.find((one) => spreads(one) && isFor(one, host))
  const hasRelease = releasesOf(status).some(({ id }) => id === next?.release)
  return hasRelease && isEligible(plan, host) && !includesHost(hosts, host) ? 'spare' : 'missing'
}

function activityOf(activity: Activity | undefined, isWaiting: boolean): RowActivity | null {
  const isIdle = activity === undefined || activity.type === 'copying'
  if (isWaiting && isIdle) return { type: 'waiting', version: null, problem: null }
  if (activity === undefined) return null
  const { type, version = null, problem = null } = activity
  return { type, version, problem }
}

function keepStatus({ plan, records }: Deployment): KeepStatus | null {
  if (plan.rule?.keep === undefined) return null
  const { count, on } = plan.rule.keep
  const present = records.filter(({ status }) => status.current !== undefined).length
  const short = Math.max(0, (count === 'all' ? 1 : count) - present)
  return {
    count,
    on: [...on.hosts.map(({ name }) => name), ...on.where.map((condition) => condition.join('='))],
    short,
  }
}

function releaseFields({
  current,
  previous,
}: Partial<DeploymentRecord>): Pick<
  DeploymentRow,
  'version' | 'previous' | 'groups' | 'main' | 'by' | 'at' | 'port' | 'variables' | 'instances'
> {
  const { version = null, groups = [], main = null, by = null, at = null } = current ?? {}
  const { port = null, variables, instances = 1 } = current?.settings ?? {}
  const names = variables?.names ?? []
  return { version, previous: previous?.version ?? null, groups, main, by, at, port, variables: names, instances }
}
