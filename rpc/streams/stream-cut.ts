// A broken data stream does not say how its call ends. Each side leaves that to the lane, as for a small value.
import { ActorDied, type ActorRef, Cancelled, ProtocolError, type RemoteActorError } from '../../node/errors/errors.ts'
import { hasWhyCode, toCancelled, whyOf } from '../../node/errors/why-code.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'

/** A call's stream closed early. `cause` is the transport's error, if any. Users see this only as a cause. */
export class StreamCut extends ProtocolError {}

/** Cancels a served call that has lost a stream, as the loss of its lane would. Returns the task's reason. */
export function cancelForCut(task: CancelScope, peer: string, cause: Error): Cancelled {
  task.cancel(toCancelled({ by: peer.slice(-8), ...whyOf('streamCut') }, { cause }))
  return task.reason!
}

/** Whether a failure reports {@link cancelForCut} in that peer. */
export function reportsCut({ origin, cause }: RemoteActorError, peer: ActorRef): boolean {
  return origin.id === peer.id && cause instanceof Cancelled && hasWhyCode(cause, 'streamCut')
}

/** The caller's error for a call that has lost a stream, but not its lane. */
export function cutError(peer: ActorRef, cause: unknown, mayHaveRun = true): ActorDied {
  const how = mayHaveRun ? 'the call may have run' : 'the call has not run'
  return new ActorDied(peer, `${whyOf('streamCut').why}; ${how}`, { cause, mayHaveRun, lost: true })
}
