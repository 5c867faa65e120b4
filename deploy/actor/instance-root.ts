// Runs in a root that a deployed folder has started.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { INSTANCE_GROUP } from '../../discovery/records/instance-group.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { LEAVE_CHANNEL, type LeaveRequest } from '../preload/messages.ts'

/**
 * After its drain, a deployed folder without a SIGTERM handler has this long to stop its children.
 * @limit Internal
 */
const DEPLOYED_LEAVE_MS = 2_000

/** Names the host in the root's record, and makes the root leave when that host stops the instance. */
export function instanceHooks(host: ActorRef): FeatureHooks {
  return {
    // Unlike a tag, a group cannot be replaced by the program.
    beforeAnnounce: (_network, metadata) => void metadata.join(INSTANCE_GROUP + host.id, { outlastsDrain: true }),
    attach: (runtime) => leaveWithDeployment(runtime, host),
  }
}

/** Drains the root after the instance's last request, and before its SIGTERM. */
function leaveWithDeployment(runtime: ActorRuntime, host: ActorRef): void {
  const onRequest = (message: unknown): void => {
    const request = message as LeaveRequest
    // The host does not know this root's id, so it cannot record the cause itself.
    runtime.history?.record({
      type: 'act',
      act: 'drain',
      by: host,
      subject: runtime.self,
      why: request.why,
      data: { observer: false },
    })
    request.waitFor(leave(runtime))
  }
  subscribe(LEAVE_CHANNEL, onRequest)
  runtime.atEnd(() => unsubscribe(LEAVE_CHANNEL, onRequest))
}

async function leave(runtime: ActorRuntime): Promise<void> {
  await runtime.drain.run()
  // A handler may still make calls. Without one, the signal would end the process before it has left the mesh.
  if (process.listenerCount('SIGTERM') > 0) return
  // A server keeps its pool open with a block that never returns, and the stop would wait for that.
  const stopped = runtime.stop('its deployment stops')
  await waitAtMost(DEPLOYED_LEAVE_MS, stopped)
  if (runtime.nurseries().length === 0) await waitAtMost(runtime.drain.finishMs, stopped)
}
