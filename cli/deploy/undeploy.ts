import { CommandError, EXIT } from '../kit/command-error.ts'
import { showName, visible } from '../kit/output/text.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { UNDEPLOY } from '../../deploy/builtins.ts'
import type { Change } from '../../deploy/records/deployment.ts'
import { type Deployment, deploymentOf } from '../../deploy/status/merged-deployment.ts'
import { undeployChange } from '../../deploy/policy/changes.ts'
import { distinctHosts, includesHost, isEligible } from '../../deploy/policy/placement.ts'
import { type HostRef, nextStamp } from '../../deploy/policy/plan.ts'
import { readNotes } from '../../deploy/records/shapes.ts'
import type { DeployOptions } from './declare.ts'
import { changeTimeout, type Hosts, portalTo, selectedHosts, whyAbsent } from '../../deploy/rollout/hosts.ts'
import { failureOn } from '../../deploy/rollout/rollout-error.ts'
import { findName, readSelector } from './find-typed.ts'
import { withHosts } from './with-hosts.ts'

type HostRecord = Deployment['records'][number]

/** Removes a deployment from some or all of its hosts, and tells the others. Returns the exit code. */
export async function undeploy(given: string, options: DeployOptions['undeploy']): Promise<number> {
  return await withHosts(options, async (hosts, meshView, output) => {
    const deployment = deploymentOf(findName(given, hosts), hosts.answers)
    const { name, records, running } = deployment
    const chosen = chooseHosts(options.on, deployment, hosts)
    const change = changeOf(deployment, chosen, options.on !== undefined)
    const undeployed: HostRef[] = []

    const order = async ({ host }: HostRecord): Promise<void> => {
      const action = includesHost(chosen, host) ? 'remove' : 'update'
      const notes = readNotes(
        await ask(portalTo(meshView, hosts, host)!, UNDEPLOY, { ...change, action }, operatorName()),
      )
      for (const note of notes) output.note(visible(`${host.name}: ${note}`))
      if (action !== 'update' && includesHost(running, host)) undeployed.push(host)
    }
    // All at once, because they would hear of it from the first one anyway.
    const told = records.filter(({ host, status }) => status.state !== 'unreadable' || includesHost(chosen, host))
    const failed = unanswered(await askAll(told, order, changeTimeout(deployment.latest).timeoutMs))
    if (output.json) await output.document({ name, undeployed: distinctHosts(undeployed) })
    else for (const host of distinctHosts(undeployed)) await output.line(visible(`${host.name}: ${name} is undeployed`))

    // A host that only knows of the deployment need not accept this command.
    const refusals = failed.filter(({ actor }) => failed.length === told.length || includesHost(running, actor.host))
    const problems = refusals.map(({ actor, error }) => failureOn(actor.host, error).message)
    const missed = describeMissed(chosen, deployment, hosts)
    // With --keep, hosts are expected to come and go.
    if (deployment.plan.rule?.keep === undefined) problems.push(...missed)
    else for (const line of missed) output.note(visible(line))
    if (problems.length > 0) throw new CommandError('NOT_UNDEPLOYED', EXIT.failed, problems.join('\n'))
  })
}

/** The hosts that have a deployment, should have it, or may get it by `--keep`. */
function allHosts({ plan, up, hosts, running }: Deployment): HostRef[] {
  return distinctHosts([...hosts, ...running, ...up.filter((host) => isEligible(plan, host))])
}

function chooseHosts(on: readonly string[] | undefined, deployment: Deployment, hosts: Hosts): HostRef[] {
  const all = allHosts(deployment)
  if (on === undefined) return all
  const chosen = selectedHosts(readSelector(on, hosts, deployment), hosts).filter((host) => includesHost(all, host))
  if (chosen.length > 0) return chosen
  throw new CommandError('NO_SUCH_HOST', EXIT.noActor, `${deployment.name} is only on ${all.map(showName).join(', ')}`)
}

function changeOf(deployment: Deployment, chosen: readonly HostRef[], hasOn: boolean): Change {
  const { name, plan, hosts } = deployment
  const serial = deployment.serial + 1
  // With --keep, spares may be away without being missed.
  const isWhole = plan.rule?.keep === undefined ? chosen.length === allHosts(deployment).length : !hasOn
  return {
    name,
    serial,
    hosts: hosts.filter((host) => !includesHost(chosen, host)),
    plan: undeployChange(name, { serial, stamp: nextStamp(plan, Date.now()) }, isWhole ? 'all' : chosen),
  }
}

function describeMissed(chosen: readonly HostRef[], { name, up }: Deployment, hosts: Hosts): string[] {
  const outlook = `it learns of the undeploy from its peers when it is back; if it then still has ${name}, undeploy again`
  return chosen
    .filter((host) => !includesHost(up, host))
    .map((host) => `${showName(host)} ${whyAbsent(hosts, host)}: ${outlook}`)
}
