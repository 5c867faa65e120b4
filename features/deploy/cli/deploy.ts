import { randomBytes } from 'node:crypto'
import { realpathSync, statSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { badOption, CommandError, EXIT } from '../../../cli/command-error.ts'
import { withMesh } from '../../../cli/mesh/with-mesh.ts'
import { showName, visible } from '../../../cli/output/text.ts'
import { METADATA_OPTIONS } from '../../../discovery/records/metadata.ts'
import type { Portal } from '../../../index.ts'
import * as option from '../../../node/input/option-types.ts'
import { unquote } from '../../../node/input/unquote.ts'
import { progressOf, showUpload } from '../../code/progress.ts'
import { Project } from '../../code/scan/project.ts'
import { Resolver } from '../../code/scan/resolver.ts'
import { upload } from '../../code/transfer/upload.ts'
import { ownVersions } from '../../code/user-paths.ts'
import type { HostRef } from '../deployment.ts'
import { type Deployment, deploymentOf, rollbackOf } from '../deployment-rows.ts'
import { readDeploymentName } from '../shapes.ts'
import type { DeployOptions } from './declare.ts'
import { chooseHosts, findName, type Hosts, hostsOf, nameOfModule, readHosts } from './hosts.ts'
import { rollOut } from './roll-out.ts'
import { type Ordered, tell } from './rollout-progress.ts'

/** Default `--drain`. @limit Option */
const DEPLOYED_DRAIN_MS = 30_000

type Options = DeployOptions['deploy']

/** Deploys a module, or rolls a deployment back. Returns the exit code. */
export async function deploy(given: string | undefined, options: Options): Promise<number> {
  if (options.rollback === true) return await rollBack(given, options)
  if (given === undefined) throw badOption('give the module first, as in: greenroom deploy shop.ts --on alpha')
  const entry = resolve(given)
  if (statSync(entry, { throwIfNoEntry: false })?.isFile() !== true)
    throw badOption(`${entry} is not a file: give the module that calls expose(), such as shop.ts`)
  const name = readDeploymentName(options.name === undefined ? nameOfModule(entry) : unquote(options.name))
  const changed = changedSettings(options)
  const source = sourceOf(entry)
  return await withMesh(options, async (meshView, output) => {
    const hosts = await readHosts(meshView)
    const deployment = deploymentOf(name, hosts.answers)
    const recorded = deployment.latest?.source ?? source
    if (options.name === undefined && recorded !== source) {
      const cure = `give --name with another name, or --name ${name} to replace it`
      throw badOption(visible(`the deployment ${name} runs ${recorded}, and this is ${source}: ${cure}`))
    }
    const targets = targetsOf(deployment, hosts, options)
    const { groups = [], main, drainMs = DEPLOYED_DRAIN_MS, stopFirst = false } = deployment.latest ?? {}
    const shared = { id: randomBytes(8).toString('hex'), source, groups, main, drainMs, stopFirst, ...changed }
    const warned = new Set<string>()
    const warn = (message: string): void => {
      if (!warned.has(message)) output.note(visible(message))
      warned.add(message)
    }
    const project = new Project({ warn })
    const releaseFor = async (host: HostRef, portal: Portal): Promise<Ordered> => {
      const onProgress = progressOf(host.name, (line) => tell(output, line))
      const sent = await upload(portal, (platform) => project.version([entry], platform), onProgress)
      if (sent.files > 0) tell(output, showUpload(host.name, sent))
      const { id, folder, entries, unresolved } = sent.version
      for (const { file, specifier } of unresolved) warn(`not found: '${specifier}', which ${file} imports`)
      const from = { project: pathToFileURL(join(folder, sep)).href, sentWith: ownVersions() }
      return { ...shared, ...from, serial: deployment.serial + 1, version: id, entry: entries[0]! }
    }
    try {
      await rollOut({ deployment, hosts, targets, releaseFor }, meshView, output)
    } finally {
      await project.close()
    }
  })
}

/** Such as `my-shop/src/index.ts`. Outside a package, only the file's name. */
function sourceOf(entry: string): string {
  const file = realpathSync.native(entry)
  const resolver = new Resolver()
  const folder = resolver.scopeOf(file) ?? dirname(file)
  const name = resolver.packageIn(folder)?.name
  return [...(typeof name === 'string' ? [name] : []), ...relative(folder, file).split(sep)].join('/').normalize()
}

/** The settings that replace those of the latest release. */
function changedSettings({ group, main, drain, stopFirst }: Options): Partial<Ordered> {
  return {
    ...(group === undefined ? {} : { groups: METADATA_OPTIONS.groups(group || [], '--group') }),
    ...(main === undefined ? {} : { main: (main && unquote(main)) || undefined }),
    ...(drain === undefined ? {} : { drainMs: option.milliseconds(0)(drain, '--drain') }),
    ...(stopFirst === undefined ? {} : { stopFirst }),
  }
}

async function rollBack(given: string | undefined, options: Options): Promise<number> {
  if ((options.group ?? options.main ?? options.drain) !== undefined)
    throw badOption('--rollback restores the previous settings: leave out --group, --main and --drain')
  return await withMesh(options, async (meshView, output) => {
    const hosts = await readHosts(meshView)
    const deployment = deploymentOf(findName(options.name ?? given, hosts), hosts.answers)
    const targets = targetsOf(deployment, hosts, options)
    const records = deployment.records.filter(({ host }) => targets.some(({ id }) => id === host.id))
    const { name, serial } = deployment
    const rollback = rollbackOf(
      records.map(({ status }) => status),
      serial + 1,
    )
    if (rollback === undefined) throw noPrevious(`${name} has no previous version there: deploy the older source`)
    const releases = new Map(records.map(({ host, status }) => [host.id, rollback.releaseFor(status)]))
    const stuck = records.filter(({ host, status }) => status.current && releases.get(host.id) === undefined)
    if (stuck.length > 0) {
      const names = stuck.map(({ host }) => showName(host)).join(' ')
      const cure = `deploy the older source, or first run 'greenroom undeploy ${name} --on ${names}'`
      throw noPrevious(`nothing was changed, because ${name} has no version to return to on ${names}: ${cure}`)
    }
    if (rollback.isRepeated) tell(output, `${name} was rolled back before, and goes no further back or forward`)
    const releaseFor = (host: HostRef): Ordered | undefined => {
      const release = releases.get(host.id)
      if (release === undefined) return undefined
      if (release.id !== rollback.target.id)
        tell(output, `${host.name} lacks the previous version, so it runs an earlier one until you deploy again`)
      const { current } = records.find((record) => record.host.id === host.id)!.status
      // If either version needs the other one gone, as for a port, that holds in both directions.
      return { ...release, stopFirst: options.stopFirst ?? (release.stopFirst || current?.stopFirst === true) }
    }
    await rollOut({ deployment, hosts, targets, releaseFor }, meshView, output)
  })
}

function noPrevious(message: string): CommandError {
  return new CommandError('NO_PREVIOUS_VERSION', EXIT.failed, message)
}

function targetsOf(deployment: Deployment, hosts: Hosts, { on }: Options): HostRef[] {
  const targets = on === undefined ? hostsOf(deployment) : chooseHosts(on, hosts, deployment)
  if (targets.length > 0) return targets
  const choice = hosts.members.map(showName).join(', ') || "none; 'greenroom up --allow-code' starts one"
  throw badOption(`no host that is up has ${deployment.name}, so give --on. Hosts that accept code: ${choice}`)
}
