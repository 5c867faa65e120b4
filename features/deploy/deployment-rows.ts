// Merges what the hosts say into one view. It is pure.
import type { DeploymentRecord, DeploymentStatus } from './deployment.ts'
import { type Deployment, deploymentOf, type HostDeployments, isSameRelease } from './merged-deployment.ts'
import { compareHosts } from './policy/placement.ts'
import type { HostRef } from './policy/plan.ts'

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
