import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { restamp, type StampedVariables } from '../../deploy/policy/variable-stamps.ts'
import { currentVariables } from '../../deploy/rollout/current-variables.ts'
import { badOption, EXIT } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { openOutput, type Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { unquote } from '../../node/input/unquote.ts'
import { printVersion } from './print-version.ts'
import { ownPlatform } from '../../features/code/format/platform.ts'
import { type Settings, type Variables } from '../../deploy/records/deployment.ts'
import { type Deployment, deploymentOf } from '../../deploy/status/merged-deployment.ts'
import { findHost } from '../../deploy/policy/placement.ts'
import { assignmentsOf, isGood } from '../../deploy/policy/plan.ts'
import { readDeploymentName, whyNotVariables } from '../../deploy/records/shapes.ts'
import { chooseRollout } from '../../deploy/rollout/choose-rollout.ts'
import { DeployedCode } from '../../deploy/rollout/deployed-code.ts'
import type { Hosts } from '../../deploy/rollout/hosts.ts'
import { inheritedSettings } from '../../deploy/rollout/inherited-settings.ts'
import { releaseSender } from '../../deploy/rollout/send-release.ts'
import { findSource, type Source } from '../../deploy/rollout/source.ts'
import { chooseSettings } from './choose-settings.ts'
import type { DeployOptions } from './declare.ts'
import { readSelector } from './find-typed.ts'
import { followRollout, hostsNow } from './follow-rollout.ts'
import { readEnvFile, readEnvFlags } from './read-variables.ts'
import { rollBack } from './roll-back.ts'
import { RolloutPrinter } from './rollout-printer.ts'
import { withHosts } from './with-hosts.ts'

type Options = DeployOptions['deploy']

/** A deploy's command line, checked as far as that needs no mesh. */
interface Request {
  readonly name: string
  readonly source: Source
  readonly options: Options
  readonly variables: GivenVariables
  readonly output: Output
  readonly printer: RolloutPrinter
}

/** The variables on a command line. */
interface GivenVariables {
  readonly values: Variables
  /** Whether the deployment's other variables go. */
  readonly replacesAll: boolean
}

/** Deploys a file or folder, or rolls a deployment back. Returns the exit code. */
export async function deploy(given: string | undefined, options: Options): Promise<number> {
  // The title replaces the command line in process lists.
  if (options.env) process.title = 'greenroom deploy'
  if (options.rollback === true) return await rollBack(given, options)
  if (options.to !== undefined)
    throw badOption('--to chooses the release of a rollback: give --rollback too, or --on for hosts')
  if (options.keepEnv === true || options.restoreEnv === true)
    throw badOption('--keep-env and --restore-env are for --rollback: a deploy keeps the variables anyway')
  const request = readRequest(given, options)
  if (options.dryRun === true) return await dryRun(request)
  return await withHosts(options, async (hosts, meshView) => await deployToHosts(request, hosts, meshView))
}

function readRequest(given: string | undefined, options: Options): Request {
  if (given === undefined) throw badOption('give the folder or module first, as in: greenroom deploy . --on alpha')
  const source = findSource(given)
  if (source === undefined)
    throw badOption(
      `${resolve(given)} is not a file or folder: give a project's folder, or a module that calls expose()`,
    )
  const name = readDeploymentName(options.name === undefined ? source.defaultName : unquote(options.name))
  // This reports a bad flag before the mesh is asked for the settings that stay.
  chooseSettings(options, source)
  const output = openOutput(options.json === true)
  const printer = new RolloutPrinter(name, output)
  return { name, source, options, variables: givenVariables(options), output, printer }
}

/** Prints what a host like this machine would get. */
async function dryRun({ name, source, options, variables, output, printer }: Request): Promise<number> {
  const warn = printer.warnOnce
  const code = new DeployedCode(source, chooseSettings(options, source).settings, warn)
  try {
    await printVersion(await code.version(ownPlatform()), output)
  } finally {
    await code.close()
  }
  const start = code.start(ownPlatform())
  if (start?.release !== undefined) printer.tell(`one host would run the release command: ${start.release}`)
  if (start?.before !== undefined) printer.tell(`each host would first run: ${start.before}`)
  if (start !== undefined) printer.tell(`each instance of ${name} would run: ${start.run}`)
  if (start?.isSimple === false)
    warn('that script cannot share its port, so each rollout would lose requests, and need --stop-first')
  if (variables.values.length > 0) printer.tell(`it would get ${variables.values.map(([one]) => one).join(', ')}`)
  return EXIT.done
}

async function deployToHosts(request: Request, hosts: Hosts, meshView: MeshView): Promise<void> {
  const { name, source, options, output, printer } = request
  const warn = printer.warnOnce
  const deployment = deploymentOf(name, hosts.answers)
  requireSameSource(request, deployment)
  const on = options.on && readSelector(options.on, hosts, deployment)
  const rollout = chooseRollout({ ...options, on }, deployment, hosts, source.isFolder)

  warnOfAbsentHosts(deployment, warn)
  const chosen = chooseSettings(options, source, deployment.latest, inheritedSettings(deployment))
  requirePort(chosen.settings)
  requireOwnDomains(name, chosen.settings, hosts)
  const variables = await chooseVariables(request.variables, deployment, meshView, { warn, stamp: rollout.draft.stamp })
  const draft = { ...rollout.draft, variableStamps: variables.stamps }
  const settings = { ...chosen.settings, variables: variables.listed }

  const code = new DeployedCode(source, settings, warn)
  const releaseFor = releaseSender({ ...chosen, settings, code }, rollout, deployment, printer.onEvent)
  try {
    await followRollout(
      { ...rollout, draft, deployment, hosts, variables: variables.values, releaseFor },
      meshView,
      printer,
      output,
    )
  } catch (error) {
    // A deploy may fail before a host has its order, and hosts of the last release remember no failed deploy.
    const { releaseCommand } = inheritedSettings(deploymentOf(name, (await hostsNow(meshView))?.answers ?? []))
    if (settings.releaseCommand !== undefined && settings.releaseCommand !== releaseCommand)
      warn('no host has remembered the release command: give --release-command again next time')
    throw error
  } finally {
    await code.close()
  }
}

function requirePort({ port, health, domains }: Settings): void {
  if (port !== undefined) return
  if (health !== undefined) throw badOption('--health needs the port to ask: give --port too, or --no-health')
  if (domains !== undefined) throw badOption('--domain needs the port to forward to: give --port too, or --no-domain')
}

function requireOwnDomains(name: string, { domains = [] }: Settings, { answers }: Hosts): void {
  for (const other of answers.flatMap(({ deployments }) => deployments)) {
    const taken = other.current?.settings?.domains?.find((domain) => domains.includes(domain))
    if (taken === undefined || other.name === name) continue
    throw badOption(visible(`the deployment ${other.name} has the domain ${taken}: first deploy that one without it`))
  }
}

/** Another command may have reached only those hosts, and this one would then undo its settings. */
function warnOfAbsentHosts({ plan, up, latest }: Deployment, warn: (message: string) => void): void {
  const absent = assignmentsOf(plan).filter((host) => !host.isRemoved && findHost(up, host) === undefined)
  if (absent.length === 0 || latest === undefined) return
  const names = [...new Set(absent.map(({ name }) => name))].toSorted().join(', ')
  const risk =
    'If a later one reached only hosts that are away, its variables are merged in when they return, but give its other flags again'
  warn(`away: ${names}. The settings and variables that stay are those of release ${latest.serial}. ${risk}`)
}

/** Two projects may well have the same default name. */
function requireSameSource({ name, source, options }: Request, { latest }: Deployment): void {
  const recorded = latest?.source ?? source.label
  if (options.name !== undefined || recorded === source.label) return
  const cure = `give --name with another name, or --name ${name} to replace it`
  throw badOption(visible(`the deployment ${name} runs ${recorded}, and this is ${source.label}: ${cure}`))
}

function givenVariables({ env = [], envFile = [] }: DeployOptions['deploy']): GivenVariables {
  const values = [...envFile.flatMap(readEnvFile), ...readEnvFlags(env || [])]
  return { values: mergeVariables(values), replacesAll: env === false || envFile.length > 0 }
}

/** The variables of the next release. Those that stay come from a host, so that a new host gets them too. */
async function chooseVariables(
  given: GivenVariables,
  deployment: Deployment,
  meshView: MeshView,
  { warn, stamp }: { readonly warn: (message: string) => void; readonly stamp: number },
): Promise<StampedVariables & { readonly listed: Settings['variables'] }> {
  const listed = deployment.latest?.settings?.variables
  const before = await currentVariables(deployment, meshView)
  const isFirst = deployment.latest === undefined && !deployment.plan.rollouts.some(isGood)
  // A file of secrets rarely has NODE_ENV, and must not take a deployment out of production.
  const wouldLose =
    given.replacesAll && given.values.length > 0 && new Map(before.values).get('NODE_ENV') === 'production'
  const addsMode = (isFirst || wouldLose) && !new Map(given.values).has('NODE_ENV')
  if (addsMode) warn(`${deployment.name} gets NODE_ENV=production: --env NODE_ENV=… gives it another value`)
  const set: Variables = addsMode ? [['NODE_ENV', 'production'], ...given.values] : given.values
  const values = mergeVariables(given.replacesAll ? set : [...before.values, ...set])
  const stamps = restamp(before.stamps, given.replacesAll ? 'all' : set.map(([name]) => name), stamp)
  const names = values.map(([name]) => name)
  const dropped = listed?.names.filter((name) => !names.includes(name)) ?? []
  if (dropped.length > 0) warn(`${deployment.name} no longer gets ${dropped.join(', ')}`)
  if (values.length === 0) return { values, stamps, listed: undefined }
  if (before.areLatest && isDeepStrictEqual(values, before.values)) return { values, stamps, listed }
  // A hash would let every reader of the list test guesses at a secret.
  return { values, stamps, listed: { id: randomBytes(8).toString('hex'), names } }
}

/** The last value of each name, in the order of the names. */
function mergeVariables(variables: Variables): Variables {
  const values = [...new Map(variables)].toSorted(([a], [b]) => (a < b ? -1 : 1))
  const fault = whyNotVariables(values)
  if (fault !== undefined) throw badOption(fault)
  return values
}
