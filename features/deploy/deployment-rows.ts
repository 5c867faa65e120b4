// Merges what the hosts say into one view. It is pure, and compares no clocks.
import { type DeploymentRecord, type DeploymentStatus, type HostRef, type Release, runsAlike } from './deployment.ts'

/** One host's answer to `deployments`. */
export interface HostDeployments {
  readonly host: HostRef
  readonly deployments: readonly DeploymentStatus[]
}

/** A deployment on one host, as `greenroom deployments --json` prints it. */
export interface DeploymentRow {
  readonly name: string
  readonly host: HostRef
  /** `away`: others name the host, but it has not answered. `missing`: it has answered, and lacks the deployment. */
  readonly state: Exclude<DeploymentStatus['state'], 'undeployed'> | 'away' | 'missing'
  /** Whether the host has missed the latest deploy, rollback or undeploy. False while it is away. */
  readonly behind: boolean
  /** The full id. This and the next five are null or empty if the host has not told them. */
  readonly version: string | null
  readonly previous: string | null
  readonly groups: readonly string[]
  readonly main: string | null
  readonly by: string | null
  /** Milliseconds since the epoch. */
  readonly at: number | null
  /** The actor's peer id, while it runs. */
  readonly actor: string | null
  readonly restarts: number
  /** Why it is not running. It may have several lines. */
  readonly problem: string | null
}

/** A deployment across the mesh. */
export interface Deployment {
  readonly name: string
  /** The highest serial of any record. */
  readonly serial: number
  /** The hosts that should run it. */
  readonly hosts: readonly HostRef[]
  /** The latest release on any host. */
  readonly latest: Release | undefined
  /** The hosts that have a record. */
  readonly records: readonly { readonly host: HostRef; readonly status: DeploymentStatus }[]
}

/** The rows of all deployments, by name and then by host. @param answers only from the hosts that have answered */
export function deploymentRows(answers: readonly HostDeployments[]): DeploymentRow[] {
  const names = new Set(answers.flatMap(({ deployments }) => deployments.map(({ name }) => name)))
  return [...names].sort().flatMap((name) => rowsOf(deploymentOf(name, answers), answers))
}

/** A row's state in a word or two, such as `running` or `running, behind`. */
export function showState({ state, behind }: DeploymentRow): string {
  return behind ? `${state}, behind` : state
}

export function deploymentOf(name: string, answers: readonly HostDeployments[]): Deployment {
  const records = answers.flatMap(({ host, deployments }) =>
    deployments.filter((status) => status.name === name).map((status) => ({ host, status })),
  )
  const serial = Math.max(0, ...records.map(({ status }) => status.serial))
  const named = records.filter(({ status }) => status.serial === serial).flatMap(({ status }) => status.hosts)
  const answered = answers.map(({ host }) => host)
  const hosts = distinctHosts(named.map((host) => findHost(answered, host) ?? host))
  return { name, serial, hosts, latest: latestOf(records.map(({ status }) => status.current)), records }
}

/** The release that a rollback of these hosts returns to. */
export function rollbackOf(records: readonly DeploymentRecord[]): Release | undefined {
  const latest = latestOf(records.map(({ current }) => current))
  // Only a rollback reuses an id. One that has missed a host is completed, not undone.
  const isUnfinished = records.some(({ current, previous }) => previous?.id === latest?.id && current !== undefined)
  if (isUnfinished) return latest
  return latestOf(records.filter(({ current }) => isSameRelease(current, latest)).map(({ previous }) => previous))
}

/** Equal serials come from commands that could not see each other's hosts. All readers must pick the same one. */
function latestOf(releases: readonly (Release | undefined)[]): Release | undefined {
  const known = releases.filter((release) => release !== undefined)
  return known.sort((a, b) => b.serial - a.serial || (a.id < b.id ? 1 : -1))[0]
}

export function isSameRelease(a: Release | undefined, b: Release | undefined): boolean {
  return a !== undefined && b !== undefined && (a.id === b.id || runsAlike(a, b))
}

/** By id, or else by name: a root that does not keep its identity comes back with a new id. */
export function findHost<Host extends HostRef>(hosts: readonly Host[], { id, name }: HostRef): Host | undefined {
  return hosts.find((host) => host.id === id) ?? hosts.find((host) => host.name === name)
}

/** Without repeats, in the order of a rollout. */
export function distinctHosts(hosts: readonly HostRef[]): HostRef[] {
  return [...new Map(hosts.map(({ name, id }) => [id, { name, id }])).values()].sort(compareHosts)
}

function compareHosts(a: HostRef, b: HostRef): number {
  return a.name.localeCompare(b.name, 'en', { numeric: true }) || (a.id < b.id ? -1 : 1)
}

function rowsOf({ name, hosts, latest, records }: Deployment, answers: readonly HostDeployments[]): DeploymentRow[] {
  const present = records.flatMap(({ host, status }): DeploymentRow[] => {
    const { state, actor = null, restarts, problem = null, current } = status
    if (state === 'undeployed') return []
    const isWanted = hosts.some(({ id }) => id === host.id)
    const behind = current !== undefined && !(isWanted && isSameRelease(current, latest))
    return [{ name, host, state, behind, ...releaseFields(status), actor, restarts, problem }]
  })
  const absent = hosts
    .filter(({ id }) => !present.some(({ host }) => host.id === id))
    .map((host): DeploymentRow => {
      const behind = answers.some((answer) => answer.host.id === host.id)
      const state = behind ? 'missing' : 'away'
      return { name, host, state, behind, ...releaseFields({}), actor: null, restarts: 0, problem: null }
    })
  return [...present, ...absent].sort((a, b) => compareHosts(a.host, b.host))
}

function releaseFields({
  current,
  previous,
}: Partial<DeploymentRecord>): Pick<DeploymentRow, 'version' | 'previous' | 'groups' | 'main' | 'by' | 'at'> {
  const { version = null, groups = [], main = null, by = null, at = null } = current ?? {}
  return { version, previous: previous?.version ?? null, groups, main, by, at }
}
