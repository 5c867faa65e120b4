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

const STORE_FAULT_WORDS = { unusable: 'no store', mismatch: 'split store' } as const

/** A row's state in a few words, such as `running`, `restarting 1/2` or `running, behind`. */
export function showState({ state, behind, storeFault, instances, ready }: DeploymentRow): string {
  const words: string[] = [instances > 1 ? `${state} ${ready}/${instances}` : state]
  if (storeFault !== null) words.push(STORE_FAULT_WORDS[storeFault])
  if (behind) words.push('behind')
  return words.join(', ')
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

/** A rollback of some hosts. */
export interface Rollback {
  /** Whether the latest change was a rollback, which this one only completes. */
  readonly isRepeated: boolean
  readonly target: Release
  /** The target, or else the host's newest release from before it. Undefined if the host keeps neither. */
  releaseFor(record: DeploymentRecord): Release | undefined
}

/** Undefined if there is no version to return to. @param serial that of this change */
export function rollbackOf(records: readonly DeploymentRecord[], serial: number): Rollback | undefined {
  const latest = latestOf(records.map(({ current }) => current))
  const isRepeated = latest?.origin !== undefined
  const isUndone = (release: Release | undefined): boolean => !isRepeated && isSameRelease(release, latest)
  const target = isRepeated
    ? latest
    : latestOf(records.filter(({ current }) => isUndone(current)).map(({ previous }) => previous))
  if (target === undefined) return undefined
  const originOf = (release: Release): number => release.origin ?? release.serial
  const releaseFor = ({ current, previous }: DeploymentRecord): Release | undefined => {
    const kept = [current, previous].filter((one) => one !== undefined).filter((one) => !isUndone(one))
    const same = kept.find((one) => isSameRelease(one, target))
    if (same !== undefined) return { ...same, id: target.id, serial, origin: originOf(target) }
    // A release from after the target was undone by this rollback or an earlier one, unless a rollback chose it.
    const older = kept.find((one) => one.origin !== undefined || one.serial < originOf(target))
    // It keeps its serial, so its host is behind.
    return older && { ...older, origin: originOf(older) }
  }
  return { isRepeated, target, releaseFor }
}

/** Equal serials come from commands that could not see each other's hosts. All readers must pick the same one. */
function latestOf(releases: readonly (Release | undefined)[]): Release | undefined {
  const known = releases.filter((release) => release !== undefined)
  return known.sort((a, b) => b.serial - a.serial || (a.id < b.id ? 1 : -1))[0]
}

function isSameRelease(a: Release | undefined, b: Release | undefined): boolean {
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
    const { ready = state === 'running' ? 1 : 0 } = status
    const isWanted = hosts.some(({ id }) => id === host.id)
    const behind = current !== undefined && !(isWanted && isSameRelease(current, latest))
    return [{ name, host, state, behind, ...releaseFields(status), ready, actor, restarts, problem, storeFault: null }]
  })
  const absent = hosts
    .filter(({ id }) => !present.some(({ host }) => host.id === id))
    .map((host): DeploymentRow => {
      const behind = answers.some((answer) => answer.host.id === host.id)
      const state = behind ? 'missing' : 'away'
      return {
        name,
        host,
        state,
        behind,
        ...releaseFields({}),
        ready: 0,
        actor: null,
        restarts: 0,
        problem: null,
        storeFault: null,
      }
    })
  return [...present, ...absent].sort((a, b) => compareHosts(a.host, b.host))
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
