import type { MeshView } from '../../kit/mesh/mesh-view.ts'
import type { Portal } from '../../../index.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { streamRetry } from '../../../durable/admin/builtins.ts'
import { ENTITY_CALL_MS, isAnswer } from '../../../durable/kind/protocol.ts'
import { newId } from '../../../durable/transaction/invocation.ts'
import type { RetryAnswer, RetryFlags } from '../../../durable/workflow/format/retry-types.ts'
import { askReplica } from '../ask-replica.ts'

/** Asks any replica to retry a run. A reason is not escaped yet. */
export async function askRetry(
  meshView: MeshView,
  workflow: string,
  key: string,
  flags: RetryFlags,
): Promise<RetryAnswer> {
  const id = newId()
  const retry = async (portal: Portal): Promise<RetryAnswer> => {
    const [reply] = await Array.fromAsync(streamRetry(portal, { workflow, key, id, as: operatorName() }, flags))
    if (reply === undefined || !isAnswer(reply)) throw new Error(reply?.message ?? `${portal.name} has not answered`)
    return reply[0]
  }
  return await askReplica(meshView, workflow, retry, undefined, ENTITY_CALL_MS)
}
