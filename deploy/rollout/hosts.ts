// Asks the hosts what they run, and says how to reach each.
import type { MemberSnapshot } from '../../discovery/shell/snapshot.ts'
import { showName } from '../../node/actor/show-name.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { askAll, unanswered, type Unanswered } from '../../nursery/inspect/ask-all.ts'
import { VITALS } from '../../nursery/events/builtins.ts'
import { hasFullDisk, readDeployStats } from '../../telemetry/deploy-stats.ts'
import { DEPLOYMENT_VARIABLES, DEPLOYMENTS } from '../builtins.ts'
import { DEPLOYED_START_MS, type Release, type Variables } from '../records/deployment.ts'
import type { HostDeployments } from '../status/merged-deployment.ts'
import { distinctHosts, findHost, selects } from '../policy/placement.ts'
import type { HostRef, Selector } from '../policy/plan.ts'
import { readDeployments, readVariables } from '../records/shapes.ts'
import { failureOn } from './rollout-error.ts'

/** How long a command waits for a host's list of deployments. @limit Internal */
const LIST_MS = 5_000
/** The same after Ctrl-C, which leaves the command little time. */
export const LAST_ANSWER_MS = 400
/** How long a command waits for one host's change, besides its starts and drains. @limit Internal */
// It may wait for another change, and copy a large project.
const CHANGE_MS = 600_000

/** What a rollout needs of a mesh. An observer has both. */
export interface MeshAccess {
  /** Every live actor. */
  members(): readonly MemberSnapshot[]
  portal(member: MemberSnapshot): Portal
}

/** The roots that accept code, and what they have deployed. */
export interface Hosts {
  readonly members: readonly MemberSnapshot[]
  readonly answers: readonly HostDeployments[]
  readonly silent: readonly Unanswered<MemberSnapshot>[]
  /** The roots that accept no code. */
  readonly others: readonly MemberSnapshot[]
}

/** @throws RolloutError `NOT_GRANTED` if every host refuses */
export async function readHosts(mesh: MeshAccess, timeoutMs = LIST_MS): Promise<Hosts> {
  const roots = mesh.members().filter(({ parent }) => parent === null)
  const members = roots.filter(({ groups }) => groups.includes(CODE_GROUP))
  const list = async (member: MemberSnapshot): Promise<HostDeployments> => ({
    host: member,
    deployments: readDeployments(await ask(mesh.portal(member), DEPLOYMENTS)),
  })
  const all = await askAll(members, list, timeoutMs)
  const silent = unanswered(all)
  if (silent.length > 0 && silent.length === all.length && silent.every(({ isRefused }) => isRefused))
    throw failureOn(silent[0]!.actor, silent[0]!.error)
  const others = roots.filter((root) => !members.includes(root))
  return { members, answers: all.flatMap(({ value }) => value ?? []), silent, others }
}

/** The hosts that `--on` names, and those that are up and meet all of its conditions. */
export function selectedHosts({ hosts, where }: Selector, { members }: Hosts): HostRef[] {
  return distinctHosts([...hosts, ...members.filter((member) => selects({ hosts: [], where }, member))])
}

/** The values of a recorded release's variables. */
export async function askVariables(mesh: MeshAccess, host: HostRef, name: string, id: string): Promise<Variables> {
  const portal = mesh.portal(mesh.members().find((member) => member.id === host.id)!).with({ timeoutMs: LIST_MS })
  try {
    return readVariables(await ask(portal, DEPLOYMENT_VARIABLES, name, id))
  } catch (error) {
    throw failureOn(host, error)
  }
}

/** False also if the host does not say. */
export async function reportsFullDisk(portal: Portal): Promise<boolean> {
  const [answer] = await askAll([portal], async (host) => await ask(host, VITALS, 0, true), LIST_MS)
  return hasFullDisk(readDeployStats(answer!.value ?? {}))
}

/** A portal for a change of a host, or undefined if it is away or silent. */
export function portalTo(mesh: MeshAccess, hosts: Hosts, { id }: HostRef): Portal | undefined {
  if (!hosts.answers.some(({ host }) => host.id === id)) return undefined
  return mesh.portal(hosts.members.find((member) => member.id === id)!)
}

/** How long a host may take for a change that starts or stops these releases. */
export function changeTimeout(...releases: (Pick<Release, 'drainMs' | 'settings'> | undefined)[]): {
  timeoutMs: number
} {
  let ms = CHANGE_MS
  for (const { drainMs, settings } of releases.filter((release) => release !== undefined)) {
    // A drain has parts for requests, calls, children or other work, and clean-up. A start has a script or import, a set-up and a check.
    ms += 4 * drainMs + 3 * (settings?.startMs ?? DEPLOYED_START_MS) * (settings?.instances ?? 1)
  }
  return { timeoutMs: Math.min(MAX_TIMEOUT_MS, ms) }
}

/** Why a host was not asked. */
export function whyAbsent({ silent, others }: Hosts, host: HostRef): string {
  const why = silent.find(({ actor }) => actor.id === host.id)?.silent
  if (why !== undefined) return `has not answered (${why})`
  return findHost(others, host) === undefined ? 'is away' : 'is up, but runs without --allow-code'
}

/** Ends the message that something was found on no host, because a silent host may have it. Empty if all answered. */
export function mentionSilent({ silent }: Hosts): string {
  if (silent.length === 0) return ''
  const names = silent.map(({ actor, silent: why }) => `${showName(actor)} (${why})`).join(', ')
  return `. It may be on a host that has not answered, so try again: ${names}`
}
