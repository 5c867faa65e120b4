import { badOption, CommandError, EXIT } from '../../cli/command-error.ts'
import type { MeshView } from '../../cli/mesh/mesh-view.ts'
import { withMesh } from '../../cli/mesh/with-mesh.ts'
import type { Output } from '../../cli/output/output.ts'
import { showName, visible } from '../../cli/output/text.ts'
import { unquote } from '../../node/input/unquote.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { CATCH_UP } from '../builtins.ts'
import { type Release, releasesOf } from '../records/deployment.ts'
import { type Deployment, deploymentOf, statusOn } from '../status/merged-deployment.ts'
import { includesHost } from '../policy/placement.ts'
import type { HostRef } from '../policy/plan.ts'
import {
  earlierOn,
  hostsApart,
  isGoodRelease,
  originOf,
  type Rollback,
  rollbackOf,
  targetOn,
} from '../rollout/rollback.ts'
import { chooseRollout } from './choose-rollout.ts'
import type { DeployOptions } from './declare.ts'
import {
  changeTimeout,
  failureOn,
  findName,
  type Hosts,
  lacksBuiltin,
  mentionSilent,
  portalTo,
  readHosts,
} from './hosts.ts'
import { migrationWarning } from './migration-warning.ts'
import { rollOut } from './roll-out.ts'
import { type Ordered, tell } from './rollout-progress.ts'
import { readStateVersions } from './state-versions.ts'

type Options = DeployOptions['deploy']

/** The options that only a deploy takes. */
const NOT_IN_ROLLBACK = [
  'group',
  'main',
  'drain',
  'command',
  'port',
  'health',
  'instances',
  'env',
  'envFile',
  'memory',
  'startTimeout',
  'persist',
  'keep',
] as const
/** Shorter texts of `--to` are a release's number. */
const MIN_VERSION_PREFIX = 4

interface Context {
  readonly options: Options
  readonly deployment: Deployment
  readonly hosts: Hosts
  readonly targets: readonly HostRef[]
  readonly meshView: MeshView
  readonly output: Output
}

/** Returns a deployment to its last good release, or to the one of `--to`. Returns the exit code. */
export async function rollBack(given: string | undefined, options: Options): Promise<number> {
  const refused = NOT_IN_ROLLBACK.filter((key) => options[key] !== undefined)
  const flags = refused.map((key) => `--${key.replace(/[A-Z]/, '-$&').toLowerCase()}`)
  if (flags.length > 0) throw badOption(`--rollback restores the previous settings: leave out ${flags.join(', ')}`)
  return await withMesh(options, async (meshView, output) => {
    const hosts = await readHosts(meshView)
    const deployment = deploymentOf(findName(options.name ?? given, hosts), hosts.answers)
    const { draft, placement } = chooseRollout(options, deployment, hosts, deployment.latest?.start !== undefined)
    const context = { options, deployment, hosts, targets: placement.targets, meshView, output }
    const rollback = chooseRollback(context)
    const { target } = rollback
    warnOfTarget(target, context)
    await warnOfMigrations(target, context)
    if (options.dryRun === true) return await printTarget(target, context)

    const apart = options.to === undefined ? hostsApart(deployment, rollback) : []
    const together = placement.targets.filter((host) => !includesHost(apart, host))
    const only = together.length < placement.targets.length ? { hosts: together, where: [] } : draft.only
    const releases = releasesFor(rollback, await copyToTargets(target, { ...context, targets: together }), context)
    const isProven = isGoodRelease(deployment.plan, target) && options.trial === undefined
    const rollout = { draft: { ...draft, only, origin: originOf(target), isProven }, placement }
    await rollOut({ ...rollout, deployment, hosts, target, releaseFor: ({ id }) => releases.get(id) }, meshView, output)
  })
}

function chooseRollback({ options, deployment, hosts, targets, output }: Context): Rollback {
  const { name } = deployment
  if (options.to !== undefined)
    return { isRepeated: false, target: findRelease(options.to, deployment, hosts), undone: undefined }
  const rollback = rollbackOf(deployment, targets)
  if (rollback === undefined) throw noPrevious(`${name} has no previous version there: deploy the older source`)
  if (rollback.isRepeated)
    tell(output, `${name} was rolled back before, and goes no further back or forward without --to`)
  return rollback
}

/** Finds a release by its number, or by the beginning of its version. */
function findRelease(given: string, { name, plan, records }: Deployment, hosts: Hosts): Release {
  const wanted = unquote(given).toLowerCase().replace(/^[#v]/, '')
  const kept = records.flatMap(({ status }) => releasesOf(status))
  const numbered = plan.rollouts.filter(({ serial }) => String(serial) === wanted).map(({ release }) => release)
  const isMeant = ({ id, version }: Release): boolean =>
    numbered.length > 0 ? numbered.includes(id) : wanted.length >= MIN_VERSION_PREFIX && version.startsWith(wanted)
  const [found, ...others] = kept.filter(isMeant)
  const list = `'greenroom releases ${name}' lists them`
  if (found === undefined)
    throw noPrevious(`no host that is up keeps a release '${given}' of ${name}: ${list}${mentionSilent(hosts)}`)
  if (others.every(({ id }) => id === found.id)) return found
  const cure = `give the ${numbered.length > 0 ? 'version' : 'number'} of one; ${list}`
  throw new CommandError('AMBIGUOUS', EXIT.noActor, `'${given}' fits several releases of ${name}: ${cure}`)
}

function warnOfTarget(target: Release, { deployment: { plan, latest }, output }: Context): void {
  const release = `release ${originOf(target)}`
  if (!isGoodRelease(plan, target)) output.note(`warning: ${release} has not passed its trial, so it gets another`)
  const dropped = latest?.settings?.persist?.filter((path) => target.settings?.persist?.includes(path) !== true) ?? []
  if (dropped.length > 0)
    output.note(
      visible(`warning: ${release} does not persist ${dropped.join(', ')}: give --persist again with the next deploy`),
    )
}

async function warnOfMigrations(target: Release, { deployment, meshView, output }: Context): Promise<void> {
  const { name, plan, latest } = deployment
  const known = plan.rollouts.filter(({ stateVersions }) => stateVersions !== undefined)
  const isUnrecorded =
    latest !== undefined && latest.id !== target.id && !known.some(({ release }) => release === latest.id)
  const running = isUnrecorded ? await readStateVersions(meshView, name, [latest.version]) : []
  if (running === undefined) output.note('it is unknown whether this rollback goes past a migration of entities')
  const written = [...known.flatMap(({ stateVersions }) => stateVersions!), ...(running ?? [])]
  const warning = migrationWarning(known.find(({ release }) => release === target.id)?.stateVersions, written)
  if (warning !== undefined) output.note(visible(warning))
}

async function printTarget(target: Release, { deployment: { name }, targets, output }: Context): Promise<void> {
  const { version } = target
  if (output.json) return await output.document({ name, release: originOf(target), version, hosts: targets })
  const release = `release ${originOf(target)}, version ${shortVersion(version)}`
  await output.line(`${visible(name)} would return to ${release}, on ${targets.map(showName).join(', ')}`)
}

/** Has the hosts that lack the release, or its files, fetch it from their peers. Returns the deployment as it then is. */
async function copyToTargets(
  target: Release,
  { deployment, hosts, targets, meshView, output }: Context,
): Promise<Deployment> {
  const { name, up } = deployment
  const present = targets.filter((host) => includesHost(up, host))
  const fetch = async (host: HostRef): Promise<void> =>
    await ask(portalTo(meshView, hosts, host)!, CATCH_UP, name, target.id)
  for (const { actor, error } of unanswered(await askAll(present, fetch, changeTimeout().timeoutMs)))
    if (!lacksBuiltin(error)) tell(output, `the release cannot be copied to ${failureOn(actor, error).message}`)
  return deploymentOf(name, (await readHosts(meshView)).answers)
}

/** What each host returns to, by its id. @throws CommandError if one that runs the deployment has nothing */
function releasesFor(
  rollback: Rollback,
  now: Deployment,
  { options, deployment, targets, output }: Context,
): Map<string, Ordered> {
  const releases = new Map<string, Ordered>()
  const stuck: string[] = []
  for (const host of targets) {
    const status = statusOn(now, host)
    const same = targetOn(status, rollback.target, deployment.serial + 1)
    const release = same ?? (options.to === undefined ? earlierOn(status, rollback) : undefined)
    if (release === undefined && status?.current !== undefined) stuck.push(showName(host))
    if (release === undefined) continue
    if (same === undefined)
      tell(output, `${host.name} lacks the previous version, so it runs an earlier one until you deploy again`)
    // If either version needs the other one gone, as for a port, that holds in both directions.
    const stopFirst = options.stopFirst ?? (release.stopFirst || status?.current?.stopFirst === true)
    releases.set(host.id, { ...release, stopFirst })
  }
  if (stuck.length === 0) return releases
  const [name, names] = [deployment.name, stuck.join(' ')]
  const cure = `deploy the older source, or first run 'greenroom undeploy ${name} --on ${names}'`
  throw noPrevious(`nothing was changed, because ${name} has no version to return to on ${names}: ${cure}`)
}

function noPrevious(message: string): CommandError {
  return new CommandError('NO_PREVIOUS_VERSION', EXIT.failed, message)
}
