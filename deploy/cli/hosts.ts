// What the commands share: asking the hosts, and finding deployments and hosts by what the user typed.
import { CommandError, EXIT } from '../../cli/command-error.ts'
import { readWhere } from '../../cli/input/where.ts'
import { findOne, splitNames } from '../../cli/mesh/find-one.ts'
import type { MeshView } from '../../cli/mesh/mesh-view.ts'
import { showName, visible } from '../../cli/output/text.ts'
import type { MemberSnapshot, Portal } from '../../index.ts'
import { InvalidArgument, NotExposed, RemoteActorError } from '../../node/errors/errors.ts'
import { unquote } from '../../node/input/unquote.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { askAll, reasonOf, unanswered, type Unanswered } from '../../nursery/inspect/ask-all.ts'
import { DEPLOYMENT_VARIABLES, DEPLOYMENTS } from '../builtins.ts'
import { DEPLOYED_START_MS, type Release, type Variables } from '../records/deployment.ts'
import { type DeploymentRow, deploymentRows } from '../status/deployment-rows.ts'
import type { Deployment, HostDeployments } from '../status/merged-deployment.ts'
import { distinctHosts, findHost, selects } from '../policy/placement.ts'
import type { HostRef, Selector } from '../policy/plan.ts'
import { readDeployments, readVariables } from '../records/shapes.ts'
import { findSource, nameOfModule } from './source.ts'

/** How long a command waits for a host's list of deployments. @limit Deployments */
const LIST_MS = 5_000
/** The same after Ctrl-C, which leaves the command little time. */
export const LAST_ANSWER_MS = 400
/** How long a command waits for one host's change, besides its starts and drains. @limit Deployments */
// It may wait for another change, and copy a large project.
const CHANGE_MS = 600_000

/** The roots that accept code, and what they have deployed. */
export interface Hosts {
  readonly members: readonly MemberSnapshot[]
  readonly answers: readonly HostDeployments[]
  readonly silent: readonly Unanswered<MemberSnapshot>[]
  /** The roots that accept no code. */
  readonly others: readonly MemberSnapshot[]
}

/** @throws CommandError `NOT_GRANTED` if every host refuses */
export async function readHosts(meshView: MeshView, timeoutMs = LIST_MS): Promise<Hosts> {
  const roots = meshView.members().filter(({ parent }) => parent === null)
  const members = roots.filter(({ groups }) => groups.includes(CODE_GROUP))
  const list = async (member: MemberSnapshot): Promise<HostDeployments> => ({
    host: member,
    deployments: readDeployments(await ask(meshView.portal(member), DEPLOYMENTS)),
  })
  const all = await askAll(members, list, timeoutMs)
  const silent = unanswered(all)
  if (silent.length > 0 && silent.length === all.length && silent.every(({ isRefused }) => isRefused))
    throw failureOn(silent[0]!.actor, silent[0]!.error)
  const others = roots.filter((root) => !members.includes(root))
  return { members, answers: all.flatMap(({ value }) => value ?? []), silent, others }
}

/**
 * Reads `--on`. A name may be that of a host that is away.
 *
 * @throws CommandError `NO_SUCH_HOST`, `AMBIGUOUS`, `BAD_WHERE`
 */
export function readSelector(on: readonly string[], { members }: Hosts, deployment: Deployment): Selector {
  const known = distinctHosts([...members, ...deployment.hosts])
  const noHost = (what: string): CommandError => {
    const others = members.length === 0 ? '' : `there are ${members.map(showName).join(', ')}; `
    const message = `no host that accepts code ${visible(what)}: ${others}'greenroom up --allow-code' starts one`
    return new CommandError('NO_SUCH_HOST', EXIT.noActor, message)
  }
  const isName = (word: string): boolean => known.some(({ name }) => name === word)
  const wheres = on.filter((word) => word.includes('=') && !isName(word))
  const names = splitNames(
    on.filter((word) => !wheres.includes(word)),
    known.map(({ name }) => name),
  )
  const named = names.map((name) => {
    try {
      return findOne(known, name)
    } catch (error) {
      throw (error as CommandError).code === 'NO_SUCH_ACTOR' ? noHost(`is called '${name}'`) : error
    }
  })
  const where = wheres.flatMap(readWhere)
  const isAnyMatch = members.some((member) => selects({ hosts: [], where }, member))
  if (!isAnyMatch && (where.length > 0 || named.length === 0)) throw noHost(`matches '${wheres.join()}'`)
  return { hosts: distinctHosts(named), where }
}

/** The hosts that `--on` names, and those that are up and meet all of its conditions. */
export function selectedHosts({ hosts, where }: Selector, { members }: Hosts): HostRef[] {
  return distinctHosts([...hosts, ...members.filter((member) => selects({ hosts: [], where }, member))])
}

/** The values of a recorded release's variables. */
export async function askVariables(meshView: MeshView, host: HostRef, name: string, id: string): Promise<Variables> {
  const portal = meshView.portal(meshView.member(host.id)).with({ timeoutMs: LIST_MS })
  try {
    return readVariables(await ask(portal, DEPLOYMENT_VARIABLES, name, id))
  } catch (error) {
    throw failureOn(host, error)
  }
}

/** Makes sure, before any host is changed, that all can run folders and apply settings. @throws CommandError */
export async function requireUpgraded(meshView: MeshView, hosts: Hosts, targets: readonly HostRef[]): Promise<void> {
  const asked = hosts.members.filter((member) => targets.some(({ id }) => id === member.id))
  const answers = await askAll(asked, async (one) => await ask(meshView.portal(one), DEPLOYMENT_VARIABLES), LIST_MS)
  // The rollout reports every other failure.
  const old = unanswered(answers).filter(({ error }) => lacksBuiltin(error))
  if (old.length === 0) return
  const names = old.map(({ actor }) => showName(actor)).join(', ')
  const cure = 'upgrade it there, or deploy a file with no settings but --group, --main, --drain and --stop-first'
  throw new CommandError(
    'DEPLOY_FAILED',
    EXIT.failed,
    `nothing was changed, because greenroom is too old on ${names}: ${cure}`,
  )
}

/** Whether a call failed because the host's release is older than the built-in. */
export function lacksBuiltin(error: unknown): boolean {
  return error instanceof RemoteActorError && error.cause instanceof NotExposed
}

/** A portal for a change of a host, or undefined if it is away or silent. */
export function portalTo(meshView: MeshView, hosts: Hosts, { id }: HostRef): Portal | undefined {
  if (!hosts.answers.some(({ host }) => host.id === id)) return undefined
  return meshView.portal(hosts.members.find((member) => member.id === id)!)
}

/** How long a host may take for a change that starts or stops these releases. */
export function changeTimeout(...releases: (Pick<Release, 'drainMs' | 'settings'> | undefined)[]): {
  timeoutMs: number
} {
  let ms = CHANGE_MS
  for (const { drainMs, settings } of releases.filter((release) => release !== undefined)) {
    // A drain has parts for requests, calls, children and clean-up. A start has a script or import, a set-up and a check.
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

/** An error that names the host, with the code of the host's own error. @throws Cancelled after Ctrl-C */
export function failureOn(host: HostRef, error: unknown): CommandError {
  currentScope().throwIfCancelled()
  // The project's own errors, such as a secret file, concern no host.
  if (error instanceof InvalidArgument) throw error
  const cause = error instanceof RemoteActorError ? error.cause : error
  const { code } = (cause ?? {}) as { code?: unknown }
  const message = `${showName(host)}: ${reasonOf(cause)}`
  return new CommandError(typeof code === 'string' ? code : 'DEPLOY_FAILED', EXIT.failed, message, {
    host: { name: host.name, id: host.id },
  })
}

/** Reads a deployment's rows again. It also works after Ctrl-C, and never throws. */
export async function rowsNow(meshView: MeshView, name: string): Promise<DeploymentRow[]> {
  const timeoutMs = currentScope().cancelled ? LAST_ANSWER_MS : LIST_MS
  const hosts = await new CancelScope().run(readHosts, meshView, timeoutMs).catch(() => undefined)
  return deploymentRows(hosts?.answers ?? []).filter((row) => row.name === name)
}

/** Finds a deployment by its name, file or folder. Without any, it must be the only one. @throws CommandError */
export function findName(given: string | undefined, hosts: Hosts): string {
  const names = [...new Set(deploymentRows(hosts.answers).map(({ name }) => name))]
  const wanted = given === undefined ? undefined : unquote(given).normalize()
  const [found, other] = wanted === undefined ? names : [meaningsOf(wanted).find((one) => names.includes(one))]
  if (found !== undefined && other === undefined) return found
  const what = wanted === undefined ? 'name a deployment' : `no host that is up has a deployment '${wanted}'`
  const message = `${what}: there are ${names.join(', ') || 'none'}${mentionSilent(hosts)}`
  throw new CommandError('NO_SUCH_DEPLOYMENT', EXIT.noActor, message)
}

/** The names that a word may stand for, the likeliest first. */
function* meaningsOf(word: string): Generator<string> {
  yield word
  yield (findSource(word)?.defaultName ?? nameOfModule(word)).normalize()
}
