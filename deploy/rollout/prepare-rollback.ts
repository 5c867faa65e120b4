// The steps of a rollback before its rollout: choosing the release, and getting it to the hosts.
import { showName } from '../../node/actor/show-name.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { CATCH_UP } from '../builtins.ts'
import { includesHost } from '../policy/placement.ts'
import type { HostRef } from '../policy/plan.ts'
import type { Ordered, Release } from '../records/deployment.ts'
import { type Deployment, deploymentOf, statusOn } from '../status/merged-deployment.ts'
import type { ChosenRollout } from './choose-rollout.ts'
import type { OnEvent } from './events.ts'
import { changeTimeout, type Hosts, type MeshAccess, portalTo, readHosts } from './hosts.ts'
import { migrationWarning } from './migration-warning.ts'
import type { RolloutRequest } from './roll-out.ts'
import { earlierOn, hostsApart, isGoodRelease, originOf, type Rollback, rollbackOf, targetOn } from './rollback.ts'
import { keptVariables, restoredVariables, type RollbackVariables } from './rollback-variables.ts'
import { failureOn, RolloutError } from './rollout-error.ts'
import { readStateVersions } from './state-versions.ts'

export interface RollbackRequest extends ChosenRollout {
  readonly deployment: Deployment
  readonly hosts: Hosts
  /** The release to return to. Default: the last good one. */
  readonly to: Release | undefined
  /** Whether a release that has passed its trial gets another. */
  readonly insistsOnTrial: boolean
  /** Default: whether either release asks for it. */
  readonly stopFirst: boolean | undefined
  /** Whether the current variables stay, in place of those of the release. Undefined requires that they are the same. */
  readonly keepsVariables: boolean | undefined
  readonly mesh: MeshAccess
  readonly onEvent: OnEvent
}

export type ChosenRollback = Rollback & { readonly variables: RollbackVariables }

/** Chooses the release, and warns of the risks. It changes no host. @throws RolloutError `NO_PREVIOUS_VERSION` */
export async function chooseRollback(request: RollbackRequest): Promise<ChosenRollback> {
  const { to, deployment, mesh, keepsVariables } = request
  const rollback = to === undefined ? toLastGood(request) : { isRepeated: false, target: to, undone: undefined }
  warnOfTarget(rollback.target, request)
  await warnOfMigrations(rollback.target, request)
  const variables = await (keepsVariables === true
    ? keptVariables(deployment, mesh)
    : restoredVariables(rollback.target, deployment, mesh))
  return { ...rollback, variables }
}

/** Gets the release to the hosts, and returns the rollout to it. @throws RolloutError `NO_PREVIOUS_VERSION`, `DEPLOY_REFUSED` */
export async function prepareRollback(rollback: ChosenRollback, request: RollbackRequest): Promise<RolloutRequest> {
  const { deployment, hosts, draft, placement, checksRuns, to, insistsOnTrial, mesh } = request
  const { target, variables } = rollback
  const apart = to === undefined ? hostsApart(deployment, rollback) : []
  const together = placement.targets.filter((host) => !includesHost(apart, host))
  const only = together.length < placement.targets.length ? { hosts: together, where: [] } : draft.only
  const now = await copyToTargets(target, together, request)
  const releases = releasesFor(rollback, now, request)
  // A host that lacks the target returns to an earlier release, which has variables of its own.
  if (request.keepsVariables === undefined)
    for (const release of releases.values()) requireSameVariables(await restoredVariables(release, now, mesh))
  const isProven = isGoodRelease(deployment.plan, target) && !insistsOnTrial
  return {
    draft: { ...draft, only, origin: originOf(target), isProven, variableStamps: variables.stampsAt(draft.stamp) },
    placement,
    checksRuns,
    deployment,
    hosts,
    target: variables.apply(target),
    ...(variables.values && { variables: variables.values }),
    releaseFor: ({ id }) => releases.get(id),
  }
}

function toLastGood({ deployment, placement, onEvent }: RollbackRequest): Rollback {
  const { name } = deployment
  const rollback = rollbackOf(deployment, placement.targets)
  if (rollback === undefined) throw noPrevious(`${name} has no previous version there: deploy the older source`)
  if (rollback.isRepeated)
    onEvent({ type: 'note', text: `${name} was rolled back before, and goes no further back or forward without --to` })
  return rollback
}

function warnOfTarget(target: Release, { deployment: { plan, latest }, onEvent }: RollbackRequest): void {
  const release = `release ${originOf(target)}`
  if (!isGoodRelease(plan, target))
    onEvent({ type: 'warning', text: `warning: ${release} has not passed its trial, so it gets another` })
  const lost = latest?.settings?.domains?.filter((domain) => target.settings?.domains?.includes(domain) !== true) ?? []
  if (lost.length > 0) onEvent({ type: 'warning', text: `warning: ${release} does not have --domain ${lost.join()}` })
}

/** Why the user must choose the variables, if so. Old ones may hold a replaced secret, and new ones may not fit the code. */
export function whyChooseVariables({ changed, isExact }: RollbackVariables): string | undefined {
  if (changed.length === 0) return undefined
  const cure = 'give --keep-env to keep the current variables, or --restore-env to return to those of that release'
  return `this rollback ${isExact ? 'changes' : 'may change'} ${changed.join(', ')}: ${cure}`
}

/** @throws RolloutError `DEPLOY_REFUSED` */
function requireSameVariables(variables: RollbackVariables): void {
  const why = whyChooseVariables(variables)
  if (why !== undefined) throw new RolloutError('DEPLOY_REFUSED', why)
}

async function warnOfMigrations(target: Release, { deployment, mesh, onEvent }: RollbackRequest): Promise<void> {
  const { name, plan, latest } = deployment
  const known = plan.rollouts.filter(({ stateVersions }) => stateVersions !== undefined)
  const isUnrecorded =
    latest !== undefined && latest.id !== target.id && !known.some(({ release }) => release === latest.id)
  const running = isUnrecorded ? await readStateVersions(mesh, name, [latest.version]) : []
  if (running === undefined)
    onEvent({ type: 'warning', text: 'it is unknown whether this rollback goes past a migration of entities' })
  const written = [...known.flatMap(({ stateVersions }) => stateVersions!), ...(running ?? [])]
  const warning = migrationWarning(known.find(({ release }) => release === target.id)?.stateVersions, written)
  if (warning !== undefined) onEvent({ type: 'warning', text: warning })
}

/** Has the hosts that lack the release, or its files, fetch it from their peers. Returns the deployment as it then is. */
async function copyToTargets(
  target: Release,
  targets: readonly HostRef[],
  { deployment, hosts, mesh, onEvent }: RollbackRequest,
): Promise<Deployment> {
  const { name, up } = deployment
  const present = targets.filter((host) => includesHost(up, host))
  const fetch = async (host: HostRef): Promise<void> =>
    await ask(portalTo(mesh, hosts, host)!, CATCH_UP, name, target.id)
  for (const { actor, error } of unanswered(await askAll(present, fetch, changeTimeout().timeoutMs)))
    onEvent({ type: 'note', text: `the release cannot be copied to ${failureOn(actor, error).message}` })
  return deploymentOf(name, (await readHosts(mesh)).answers)
}

/** What each host returns to, by its id. @throws RolloutError if one that runs the deployment has nothing */
function releasesFor(rollback: ChosenRollback, now: Deployment, request: RollbackRequest): Map<string, Ordered> {
  const { deployment, placement, to, onEvent } = request
  const releases = new Map<string, Ordered>()
  const stuck: string[] = []
  for (const host of placement.targets) {
    const status = statusOn(now, host)
    const same = targetOn(status, rollback.target, deployment.serial + 1)
    const release = same ?? (to === undefined ? earlierOn(status, rollback) : undefined)
    if (release === undefined && status?.current !== undefined) stuck.push(showName(host))
    if (release === undefined) continue
    if (same === undefined)
      onEvent({
        type: 'note',
        text: `${host.name} lacks the previous version, so it runs an earlier one until you deploy again`,
      })
    // If either version needs the other one gone, as for a port, that holds in both directions.
    const stopFirst = request.stopFirst ?? (release.stopFirst || status?.current?.stopFirst === true)
    releases.set(host.id, rollback.variables.apply({ ...release, stopFirst }))
  }
  if (stuck.length === 0) return releases
  const [name, names] = [deployment.name, stuck.join(' ')]
  const cure = `deploy the older source, or first run 'greenroom undeploy ${name} --on ${names}'`
  throw noPrevious(`nothing was changed, because ${name} has no version to return to on ${names}: ${cure}`)
}

export function noPrevious(message: string): RolloutError {
  return new RolloutError('NO_PREVIOUS_VERSION', message)
}
