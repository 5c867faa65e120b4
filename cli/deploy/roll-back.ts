import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import type { Output } from '../kit/output/output.ts'
import { showName, visible } from '../kit/output/text.ts'
import { unquote } from '../../node/input/unquote.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { HostRef } from '../../deploy/policy/plan.ts'
import { type Release, releasesOf } from '../../deploy/records/deployment.ts'
import { chooseRollout } from '../../deploy/rollout/choose-rollout.ts'
import { type Hosts, mentionSilent } from '../../deploy/rollout/hosts.ts'
import {
  chooseRollback,
  type ChosenRollback,
  noPrevious,
  prepareRollback,
  type RollbackRequest,
  whyChooseVariables,
} from '../../deploy/rollout/prepare-rollback.ts'
import { originOf } from '../../deploy/rollout/rollback.ts'
import { type Deployment, deploymentOf } from '../../deploy/status/merged-deployment.ts'
import type { DeployOptions } from './declare.ts'
import { findName, readSelector } from './find-typed.ts'
import { followRollout } from './follow-rollout.ts'
import { RolloutPrinter } from './rollout-printer.ts'
import { withHosts } from './with-hosts.ts'

type Options = DeployOptions['deploy']

/** The options that only a deploy takes. */
const NOT_IN_ROLLBACK = [
  'group',
  'main',
  'drain',
  'command',
  'releaseCommand',
  'assets',
  'port',
  'domain',
  'health',
  'instances',
  'env',
  'envFile',
  'memory',
  'startTimeout',
  'persist',
  'discard',
  'keep',
] as const
/** Shorter texts of `--to` are a release's number. */
const MIN_VERSION_PREFIX = 4

/** Returns a deployment to its last good release, or to the one of `--to`. Returns the exit code. */
export async function rollBack(given: string | undefined, options: Options): Promise<number> {
  const refused = NOT_IN_ROLLBACK.filter((key) => options[key] !== undefined)
  const flags = refused.map((key) => `--${key.replace(/[A-Z]/, '-$&').toLowerCase()}`)
  if (flags.length > 0) throw badOption(`--rollback restores the previous settings: leave out ${flags.join(', ')}`)
  if (options.keepEnv === true && options.restoreEnv === true)
    throw badOption('give --keep-env or --restore-env, not both')
  return await withHosts(options, async (hosts, meshView, output) => {
    const deployment = deploymentOf(findName(options.name ?? given, hosts), hosts.answers)
    const printer = new RolloutPrinter(deployment.name, output)
    const on = options.on && readSelector(options.on, hosts, deployment)
    const request: RollbackRequest = {
      ...chooseRollout({ ...options, on }, deployment, hosts, deployment.latest?.start !== undefined),
      deployment,
      hosts,
      to: options.to === undefined ? undefined : findRelease(options.to, deployment, hosts),
      insistsOnTrial: options.trial !== undefined,
      stopFirst: options.stopFirst,
      keepsVariables: options.restoreEnv === true ? false : options.keepEnv,
      mesh: meshView,
      onEvent: printer.onEvent,
    }
    const rollback = await chooseRollback(request)
    const why =
      options.dryRun === true && options.restoreEnv !== true ? whyChooseVariables(rollback.variables) : undefined
    if (why !== undefined) printer.warnOnce(why)
    if (options.dryRun === true) await printTarget(deployment.name, rollback, request.placement.targets, output)
    else await followRollout(await prepareRollback(rollback, request), meshView, printer, output)
  })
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

async function printTarget(
  name: string,
  { target, variables }: ChosenRollback,
  targets: readonly HostRef[],
  output: Output,
): Promise<void> {
  const { version } = target
  if (output.json)
    return await output.document({
      name,
      release: originOf(target),
      version,
      hosts: targets,
      changedVariables: variables.changed,
    })
  const release = `release ${originOf(target)}, version ${shortVersion(version)}`
  await output.line(`${visible(name)} would return to ${release}, on ${targets.map(showName).join(', ')}`)
}
