import { CommandError, EXIT } from '../../../cli/command-error.ts'
import { withMesh } from '../../../cli/mesh/with-mesh.ts'
import { showName, visible } from '../../../cli/output/text.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { UNDEPLOY } from '../builtins.ts'
import type { HostRef } from '../deployment.ts'
import { deploymentOf } from '../deployment-rows.ts'
import { readNotes } from '../shapes.ts'
import type { DeployOptions } from './declare.ts'
import { changeTimeout, chooseHosts, failureOn, findName, hostsOf, portalTo, readHosts, whyAbsent } from './hosts.ts'

/** Removes a deployment from some or all of its hosts, and tells the others. Returns the exit code. */
export async function undeploy(given: string, options: DeployOptions['undeploy']): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const hosts = await readHosts(meshView)
    const name = findName(given, hosts)
    const deployment = deploymentOf(name, hosts.answers)
    const all = hostsOf(deployment)
    const chosen = options.on === undefined ? all : chooseHosts(options.on, hosts, deployment)
    const isChosen = ({ id }: HostRef): boolean => chosen.some((host) => host.id === id)
    if (!all.some(isChosen))
      throw new CommandError('NO_SUCH_HOST', EXIT.noActor, `${name} is only on ${all.map(showName).join(', ')}`)
    const away = all.filter((host) => portalTo(meshView, hosts, host) === undefined)
    const change = { name, serial: deployment.serial + 1, hosts: deployment.hosts.filter((host) => !isChosen(host)) }
    // A host that is away must later find a record with a higher serial than its own.
    const removal = away.length > 0 || hosts.silent.length > 0 ? 'remember' : 'remove'
    const undeployed: HostRef[] = []
    const problems = away
      .filter(isChosen)
      .map(
        (host) => `${showName(host)} ${whyAbsent(hosts, host)}: once it accepts code again, undeploy ${name} there too`,
      )
    for (const { host, status } of deployment.records) {
      if (status.state === 'unreadable' && !isChosen(host)) continue
      const action = isChosen(host) || status.state === 'undeployed' ? removal : 'update'
      try {
        const portal = portalTo(meshView, hosts, host)!.with(changeTimeout(status.current))
        const notes = readNotes(await ask(portal, UNDEPLOY, { ...change, action }, operatorName()))
        for (const note of notes) output.note(visible(`${host.name}: ${note}`))
      } catch (error) {
        problems.push(failureOn(host, error).message)
        continue
      }
      if (!isChosen(host) || status.state === 'undeployed') continue
      undeployed.push(host)
      if (!output.json) await output.line(visible(`${host.name}: ${name} is undeployed`))
    }
    if (output.json) await output.document({ name, undeployed })
    if (problems.length > 0) throw new CommandError('NOT_UNDEPLOYED', EXIT.failed, problems.join('\n'))
  })
}
