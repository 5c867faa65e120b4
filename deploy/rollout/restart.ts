import { operatorName } from '../../node/actor/operator-name.ts'
import { showName } from '../../node/actor/show-name.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { RESTART_DEPLOYMENT } from '../builtins.ts'
import type { HostRef } from '../policy/plan.ts'
import { readNotes } from '../records/shapes.ts'
import { type Deployment, statusOn } from '../status/merged-deployment.ts'
import type { OnEvent } from './events.ts'
import { changeTimeout, type Hosts, type MeshAccess, portalTo } from './hosts.ts'
import { failureOn, RolloutError } from './rollout-error.ts'
import { TrialWatch } from './trial-watch.ts'

interface Restart {
  readonly deployment: Deployment
  readonly hosts: Hosts
  /** They are up, and run the deployment. */
  readonly targets: readonly HostRef[]
  readonly trialMs: number
  readonly mesh: MeshAccess
  readonly onEvent: OnEvent
}

/**
 * Replaces the instances of one host after the other, up to the first failure. Each host keeps its release, so the plan
 * does not change, and a rollback still returns to the release before.
 *
 * @throws RolloutError `TRIAL_FAILED`, or with the code of a host's error
 */
export async function restartHosts(restart: Restart): Promise<void> {
  const { deployment, targets } = restart
  const watch = new TrialWatch(deployment.name)
  const { outcome, fault } = await watch.during(async () => {
    for (const host of targets) {
      await restartHost(host, restart, watch)
      if (host === targets[0]) await waitOutTrial([host], restart, watch)
    }
    if (targets.length > 1) await waitOutTrial(targets.slice(1), restart, watch)
  })
  if (outcome === 'passed') return
  const left = targets.slice(watch.changed.length).map(showName)
  const rest = left.length === 0 ? '' : `, so the restart has not reached ${left.join(', ')}`
  const message = `${deployment.name} has not stayed up on ${fault?.host}${rest}: ${fault?.why}`
  const host = targets.find(({ name }) => name === fault?.host)
  throw new RolloutError(outcome === 'failed' ? 'TRIAL_FAILED' : 'DEPLOY_FAILED', message, host)
}

async function restartHost(
  host: HostRef,
  { deployment, hosts, mesh, onEvent }: Restart,
  watch: TrialWatch,
): Promise<void> {
  const portal = portalTo(mesh, hosts, host)!
  const { current } = statusOn(deployment, host)!
  const patient = portal.with(changeTimeout(current, current))
  onEvent({ type: 'note', text: `restarting ${deployment.name} on ${host.name}` })
  try {
    const notes = readNotes(await ask(patient, RESTART_DEPLOYMENT, deployment.name, operatorName()))
    onEvent({ type: 'restarted', host, notes })
  } catch (error) {
    throw failureOn(host, error)
  }
  await watch.add({ host, portal })
}

async function waitOutTrial(
  hosts: readonly HostRef[],
  { trialMs, onEvent }: Restart,
  watch: TrialWatch,
): Promise<void> {
  if (trialMs === 0) return
  onEvent({ type: 'on trial', hosts, ms: trialMs })
  await watch.wait(trialMs)
}
