import type { MeshView } from '../../../cli/mesh/mesh-view.ts'
import type { Output } from '../../../cli/output/output.ts'
import type { Portal } from '../../../index.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { DEPLOY, DEPLOY_RELEASE } from '../builtins.ts'
import { type DeployOrder, type DeployOutcome, type HostRef, isPlain, type Variables } from '../deployment.ts'
import { readOutcome } from '../shapes.ts'
import { type Deployment, type DeploymentRow, distinctHosts } from '../deployment-rows.ts'
import { printRows } from './deployments.ts'
import { changeTimeout, failureOn, type Hosts, lacksBuiltin, portalTo, rowsNow, whyAbsent } from './hosts.ts'
import { type Ordered, RolloutProgress } from './rollout-progress.ts'

/** The plan of a deploy or a rollback. */
export interface Rollout {
  readonly deployment: Deployment
  /** The hosts, as they answered before the rollout. */
  readonly hosts: Hosts
  /** All commands take the same order, so two at once meet on the first host that they share. */
  readonly targets: readonly HostRef[]
  /** The values of the release's variables. In a rollback the hosts have them. */
  readonly variables?: Variables
  /** Makes sure that a host has the code. Returns undefined if it cannot get it. */
  releaseFor(host: HostRef, portal: Portal): Promise<Ordered | undefined> | Ordered | undefined
}

/** Changes one host after the other, up to the first failure. However it ends, it prints who has which version. */
export async function rollOut(rollout: Rollout, meshView: MeshView, output: Output): Promise<void> {
  const { deployment, hosts, targets } = rollout
  const progress = new RolloutProgress(deployment.name, hosts, output)
  const unlink = currentScope().onCancel(() => progress.interrupted(targets))
  try {
    for (const host of targets) await updateHost(host, rollout, meshView, progress)
  } finally {
    unlink()
    await printVersions(deployment.name, meshView, output)
  }
  progress.requireComplete()
}

/** Gives a host its release and waits until that runs. Skips a host that is away or cannot get the code. */
async function updateHost(
  host: HostRef,
  rollout: Rollout,
  meshView: MeshView,
  progress: RolloutProgress,
): Promise<void> {
  const { deployment, hosts } = rollout
  try {
    const portal = portalTo(meshView, hosts, host)
    if (portal === undefined) return progress.skipped(host, whyAbsent(hosts, host))
    const release = await rollout.releaseFor(host, portal)
    if (release === undefined) return progress.skipped(host, 'has no version of it')
    progress.began(host, release)
    const outcome = await sendOrder(portal.with(changeTimeout(deployment.latest, release)), orderOf(rollout, release))
    await progress.finished(host, release, outcome)
  } catch (error) {
    throw failureOn(host, error)
  }
}

async function sendOrder(portal: Portal, order: DeployOrder): Promise<DeployOutcome> {
  try {
    return readOutcome(await ask(portal, DEPLOY_RELEASE, order, operatorName()))
  } catch (error) {
    if (!lacksBuiltin(error) || !isPlain(order.release)) throw error
    return { hasStarted: await ask(portal, DEPLOY, order, operatorName()), notes: [] }
  }
}

function orderOf({ deployment, targets, variables }: Rollout, release: Ordered): DeployOrder {
  const { name, serial, hosts } = deployment
  return { name, serial: serial + 1, hosts: distinctHosts([...hosts, ...targets]), release, variables }
}

/** Asks the hosts what they run now, and prints it. */
async function printVersions(name: string, meshView: MeshView, output: Output): Promise<void> {
  const rows = await rowsNow(meshView, name)
  if (output.json) await output.document(rows)
  else if (rows.length > 0) await printRows(output, rows.map(withoutPastError))
}

/** An earlier crash of the running version would read as the reason why this rollout has failed. */
function withoutPastError(row: DeploymentRow): DeploymentRow {
  return row.state === 'running' && row.restarts > 0 ? { ...row, problem: null } : row
}
