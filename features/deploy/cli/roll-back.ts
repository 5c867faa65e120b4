import { badOption, CommandError, EXIT } from '../../../cli/command-error.ts'
import { withMesh } from '../../../cli/mesh/with-mesh.ts'
import { showName } from '../../../cli/output/text.ts'
import type { HostRef } from '../deployment.ts'
import { deploymentOf, rollbackOf } from '../deployment-rows.ts'
import type { DeployOptions } from './declare.ts'
import { findName, readHosts, targetsOf } from './hosts.ts'
import { rollOut } from './roll-out.ts'
import { type Ordered, tell } from './rollout-progress.ts'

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
  'dryRun',
] as const

/** Returns a deployment to its previous release. Returns the exit code. */
export async function rollBack(given: string | undefined, options: DeployOptions['deploy']): Promise<number> {
  const refused = NOT_IN_ROLLBACK.filter((key) => options[key] !== undefined)
  const flags = refused.map((key) => `--${key.replace(/[A-Z]/, '-$&').toLowerCase()}`)
  if (flags.length > 0) throw badOption(`--rollback restores the previous settings: leave out ${flags.join(', ')}`)
  return await withMesh(options, async (meshView, output) => {
    const hosts = await readHosts(meshView)
    const deployment = deploymentOf(findName(options.name ?? given, hosts), hosts.answers)
    const targets = targetsOf(deployment, hosts, options.on)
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
