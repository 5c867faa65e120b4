import { operatorName } from '../../node/actor/operator-name.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask, askStream } from '../../rpc/functions/define-builtin.ts'
import { DEPLOY, DEPLOY_RELEASE, DEPLOY_WITH_COMMAND } from '../builtins.ts'
import { type DeployOrder, type DeployOutcome, type DeployProgress, isPlain } from '../records/deployment.ts'
import { readOutcome, readProgress } from '../records/shapes.ts'
import { lacksBuiltin } from '../records/lacks-builtin.ts'

/** `isOlder`: the host is of 0.3.0. */
export type Outcome = DeployOutcome & { readonly isOlder: boolean }

export async function sendOrder(portal: Portal, order: DeployOrder): Promise<Outcome> {
  try {
    return { ...readOutcome(await ask(portal, DEPLOY_RELEASE, order, operatorName())), isOlder: false }
  } catch (error) {
    if (!lacksBuiltin(error) || !isPlain(order.release)) throw error
    return { hasStarted: await ask(portal, DEPLOY, order, operatorName()), notes: [], isOlder: true }
  }
}

/** Like {@link sendOrder}, but the host first runs the release's command. */
export async function sendOrderWithCommand(
  portal: Portal,
  order: DeployOrder,
  onProgress: (progress: Exclude<DeployProgress, { type: 'done' }>) => void,
): Promise<Outcome> {
  for await (const item of askStream(portal, DEPLOY_WITH_COMMAND, order, operatorName())) {
    const progress = readProgress(item)
    if (progress.type === 'done') return { hasStarted: progress.hasStarted, notes: progress.notes, isOlder: false }
    onProgress(progress)
  }
  throw new ProtocolError('it has not said how the deploy has ended')
}
