// Runs in a root that a deployed folder has started.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { LEAVE_CHANNEL, type LeaveRequest } from './preload/messages.ts'

/** Drains the root after the instance's last request, and before its SIGTERM. */
export function leaveWithDeployment(runtime: ActorRuntime): void {
  const onRequest = (request: unknown): void => (request as LeaveRequest).waitFor(leave(runtime))
  subscribe(LEAVE_CHANNEL, onRequest)
  runtime.atEnd(() => unsubscribe(LEAVE_CHANNEL, onRequest))
}

async function leave(runtime: ActorRuntime): Promise<void> {
  await runtime.drain.run()
  // A handler may still make calls. Without one, the signal would end the process before it has left the mesh.
  if (process.listenerCount('SIGTERM') === 0) await runtime.stop('its deployment stops')
}
