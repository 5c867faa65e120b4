import { CommandError, EXIT } from '../kit/command-error.ts'
import * as option from '../../node/input/option-types.ts'
import { restartHosts } from '../../deploy/rollout/restart.ts'
import { deploymentOf } from '../../deploy/status/merged-deployment.ts'
import { DEPLOYED_TRIAL_MS, scaled } from '../../deploy/waits.ts'
import type { DeployOptions } from './declare.ts'
import { findName } from './find-typed.ts'
import { printVersions } from './follow-rollout.ts'
import { RolloutPrinter } from './rollout-printer.ts'
import { runningHosts } from './running-hosts.ts'
import { withHosts } from './with-hosts.ts'

/** Replaces a deployment's instances by new ones of the same release, host by host. Returns the exit code. */
export async function restart(given: string, options: DeployOptions['restart']): Promise<number> {
  return await withHosts(options, async (hosts, mesh, output) => {
    const deployment = deploymentOf(findName(given, hosts), hosts.answers)
    const { running: targets, missed } = runningHosts(options.on, deployment, hosts)
    const before = deployment.plan.rollouts.find(({ trialMs }) => trialMs !== undefined)?.trialMs
    const trialMs = option.milliseconds(0)(options.trial ?? before ?? scaled(DEPLOYED_TRIAL_MS), '--trial')
    const { onEvent } = new RolloutPrinter(deployment.name, output)
    try {
      await restartHosts({ deployment, hosts, targets, trialMs, mesh, onEvent })
    } finally {
      await printVersions(deployment.name, mesh, output)
    }
    if (missed.length === 0) return
    const message = `${deployment.name} was not restarted everywhere: ${missed.join(', and ')}`
    // With --keep, hosts are expected to come and go.
    if (deployment.plan.rule?.keep !== undefined && options.on === undefined) output.note(message)
    else throw new CommandError('DEPLOY_INCOMPLETE', EXIT.failed, message)
  })
}
