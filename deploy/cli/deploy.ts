import { resolve } from 'node:path'
import { badOption, EXIT } from '../../cli/command-error.ts'
import type { MeshView } from '../../cli/mesh/mesh-view.ts'
import { withMesh } from '../../cli/mesh/with-mesh.ts'
import { openOutput, type Output } from '../../cli/output/output.ts'
import { visible } from '../../cli/output/text.ts'
import type { Portal } from '../../index.ts'
import { unquote } from '../../node/input/unquote.ts'
import { printVersion } from '../../features/code/cli/print-version.ts'
import { ownPlatform } from '../../features/code/format/platform.ts'
import { progressOf, showLeftOut, showUpload } from '../../features/code/progress.ts'
import { upload } from '../../features/code/transfer/upload.ts'
import { hasSettings, releasesOf, runsAlike } from '../records/deployment.ts'
import { type Deployment, deploymentOf } from '../status/merged-deployment.ts'
import { findHost } from '../policy/placement.ts'
import { assignmentsOf, type HostRef } from '../policy/plan.ts'
import { readDeploymentName } from '../records/shapes.ts'
import { chooseRollout } from './choose-rollout.ts'
import { chooseSettings } from './choose-settings.ts'
import { chooseVariables, type GivenVariables, givenVariables } from './choose-variables.ts'
import type { DeployOptions } from './declare.ts'
import { DeployedCode } from './deployed-code.ts'
import { readHosts, requireUpgraded } from './hosts.ts'
import { rollBack } from './roll-back.ts'
import { rollOut } from './roll-out.ts'
import { type Ordered, tell } from './rollout-progress.ts'
import { findSource, type Source } from './source.ts'

/** A dry run lists so many packages, so that what stays behind remains on the screen. @limit Internal */
const DRY_RUN_PACKAGES = 5

type Options = DeployOptions['deploy']

/** A deploy's command line, checked as far as that needs no mesh. */
interface Request {
  readonly name: string
  readonly source: Source
  readonly options: Options
  readonly variables: GivenVariables
  readonly output: Output
  /** Prints each message once, however many hosts it concerns. */
  readonly warn: (message: string) => void
}

/** Deploys a file or folder, or rolls a deployment back. Returns the exit code. */
export async function deploy(given: string | undefined, options: Options): Promise<number> {
  // The title replaces the command line in process lists.
  if (options.env) process.title = 'greenroom deploy'
  if (options.rollback === true) return await rollBack(given, options)
  if (options.to !== undefined)
    throw badOption('--to chooses the release of a rollback: give --rollback too, or --on for hosts')
  const request = readRequest(given, options)
  if (options.dryRun === true) return await dryRun(request)
  return await withMesh(options, async (meshView) => await deployToHosts(request, meshView))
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
  const warned = new Set<string>()
  const warn = (message: string): void => {
    if (!warned.has(message)) output.note(visible(message))
    warned.add(message)
  }
  return { name, source, options, variables: givenVariables(options, warn), output, warn }
}

/** Prints what a host like this machine would get. */
async function dryRun({ name, source, options, variables, output, warn }: Request): Promise<number> {
  const code = new DeployedCode(source, chooseSettings(options, source).settings, warn)
  try {
    await printVersion(await code.version(ownPlatform()), output, DRY_RUN_PACKAGES)
  } finally {
    await code.close()
  }
  const start = code.start(ownPlatform())
  if (start?.before !== undefined) tell(output, `each host would first run: ${start.before}`)
  if (start !== undefined) tell(output, `each instance of ${name} would run: ${start.run}`)
  if (start?.isSimple === false) warn('that script cannot share its port, so each rollout would stop it first')
  if (variables.values.length > 0) tell(output, `it would get ${variables.values.map(([one]) => one).join(', ')}`)
  return EXIT.done
}

async function deployToHosts(request: Request, meshView: MeshView): Promise<void> {
  const { name, source, options, output, warn } = request
  const hosts = await readHosts(meshView)
  const deployment = deploymentOf(name, hosts.answers)
  requireSameSource(request, deployment)
  const rollout = chooseRollout(options, deployment, hosts, source.isFolder)

  warnOfAbsentHosts(deployment, warn)
  const chosen = chooseSettings(options, source, deployment.latest)
  if (chosen.settings.health !== undefined && chosen.settings.port === undefined)
    throw badOption('--health needs the port to ask: give --port too, or --no-health')
  const variables = await chooseVariables(request.variables, deployment, meshView, warn)
  const settings = { ...chosen.settings, variables: variables.listed }
  if (source.isFolder || hasSettings(settings)) await requireUpgraded(meshView, hosts, rollout.placement.targets)

  const shared = { serial: rollout.draft.serial, ...chosen, settings }
  const code = new DeployedCode(source, settings, warn)
  let id: string | undefined
  const releaseFor = async (host: HostRef, portal: Portal): Promise<Ordered> => {
    const release = { id: rollout.draft.id, ...shared, ...(await sendCode(code, host, portal, request)) }
    id ??= releaseId(release, deployment)
    return { ...release, id }
  }
  try {
    await rollOut({ ...rollout, deployment, hosts, variables: variables.values, releaseFor }, meshView, output)
  } finally {
    await code.close()
  }
}

/** Another command may have reached only those hosts, and this one would then undo its changes. */
function warnOfAbsentHosts({ plan, up, latest }: Deployment, warn: Request['warn']): void {
  const absent = assignmentsOf(plan).filter((host) => !host.isRemoved && findHost(up, host) === undefined)
  if (absent.length === 0 || latest === undefined) return
  const names = [...new Set(absent.map(({ name }) => name))].toSorted().join(', ')
  const risk = 'If a later one reached only hosts that are away, give its flags again'
  warn(`away: ${names}. The settings and variables that stay are those of release ${latest.serial}. ${risk}`)
}

/** Deploying a kept release again makes no new one, so it pushes none of the others out. */
function releaseId(release: Ordered, { records }: Deployment): string {
  const kept = records.flatMap(({ status }) => releasesOf(status))
  return (kept.find((one) => runsAlike(one, release)) ?? release).id
}

/** Two projects may well have the same default name. */
function requireSameSource({ name, source, options }: Request, { latest }: Deployment): void {
  const recorded = latest?.source ?? source.label
  if (options.name !== undefined || recorded === source.label) return
  const cure = `give --name with another name, or --name ${name} to replace it`
  throw badOption(visible(`the deployment ${name} runs ${recorded}, and this is ${source.label}: ${cure}`))
}

async function sendCode(
  code: DeployedCode,
  host: HostRef,
  portal: Portal,
  { output, warn }: Request,
): Promise<ReturnType<DeployedCode['fieldsOf']>> {
  const onProgress = progressOf(host.name, (line) => tell(output, line))
  const sent = await upload(portal, async (platform) => await code.version(platform), onProgress)
  if (sent.files > 0) tell(output, showUpload(host.name, sent))
  for (const { file, specifier } of sent.version.unresolved) warn(`not found: '${specifier}', which ${file} imports`)
  for (const note of showLeftOut(sent.version)) warn(note)
  return code.fieldsOf(sent.version, sent.host.platform)
}
