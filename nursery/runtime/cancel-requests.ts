import { targetOf } from '../../discovery/records/actor-info.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { eventText } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { END_CHILD } from './builtins.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import { sendAuditCopies } from './audit-copies.ts'
import { requesterOf, EVENT_FLUSH_MS } from './requester.ts'
import { holdableWait } from './teardown.ts'

/** Milliseconds to wait for a connection to the parent of an unresponsive actor. */
const REACH_PARENT_MS = 200

type CancelTarget = Pick<ActorRuntime, 'options' | 'scope' | 'self' | 'events' | 'observation'>

/** Handles requests from peers to cancel this actor. */
export class CancelRequests {
  readonly #target: CancelTarget
  /** Set once discovery has started. A request can arrive earlier. */
  discovery: Discovery | undefined
  /** Resolves when a cancelled root has sent the event to other roots. */
  audited: Promise<void> | undefined

  constructor(target: CancelTarget) {
    this.#target = target
  }

  receive(rpc: Rpc, request: { readonly by: string; readonly why: string }, peer: string): void {
    const { options, scope, self, events, observation } = this.#target
    const by = requesterOf(this.discovery, peer, request.by)
    const target = { name: self.name, id: self.id }
    const act = events.emit({ type: 'act', act: 'cancel', by, target, why: eventText(request.why) })
    if (options.parent === undefined && this.discovery !== undefined)
      this.audited = sendAuditCopies(rpc, this.discovery, act)
    const reason = new Cancelled(by.name === '' ? request.by : by.name, request.why)
    if (observation.observers > 0) setTimeout(() => scope.cancel(reason), EVENT_FLUSH_MS)
    else scope.cancel(reason)
  }
}

/**
 * Starts shutdown escalation for an actor that does not acknowledge a cancel request from this one: directly for a child,
 * otherwise through its parent. A busy actor cannot notify its parent itself.
 */
export function escalateUnacknowledgedCancels({ rpc, children, discovery, actor, scope }: ActorRuntime): void {
  const notifyParent = async (id: string, why: string): Promise<void> => {
    const { registry } = discovery.state
    const record = registry.get(registry.get(id)?.parent ?? '')
    // A root has no parent that could stop its process.
    if (record === undefined) return
    const parent = targetOf(record)
    // This actor may exit next, and an unsent request would be lost.
    await holdableWait(REACH_PARENT_MS, rpc.reach(parent))
    ask(rpc.portal(parent), END_CHILD, id, false, why, actor.name).catch(logFailure)
  }
  // Usually the actor has exited by itself in the meantime.
  const logFailure = (error: unknown): void =>
    areaLog('nursery').debug(`could not stop an unresponsive actor: ${describeError(error)}`)
  rpc.onUnacknowledgedCancel(async ({ id }, why) => {
    const child = children.find(id)
    if (child === undefined) await scope.run(notifyParent, id, why).catch(logFailure)
    else void child.end(new Cancelled(actor.name, why))
  })
}
