import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { type ActorEvent, eventText } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { Cancelled, describeError, InvalidArgument } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { isRef, readObserved } from '../events/observed.ts'
import { END_CHILD, WITNESS } from './builtins.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import { requesterOf, EVENT_FLUSH_MS } from './requester.ts'
import { holdableWait } from './teardown.ts'

/** Milliseconds to wait for a connection to the parent of an unresponsive actor. */
const REACH_PARENT_MS = 200
/** Roots that receive a copy of the event when another root is cancelled, drained or killed. @limit Internal */
const MAX_WITNESSES = 3
/** Milliseconds that the stopping root waits for them, at most. @limit Internal */
const WITNESS_MS = 200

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

/** Copies the event that stops this root to other roots. A root has no parent to remember it. */
export async function sendAuditCopies(rpc: Rpc, discovery: Discovery, act: ActorEvent): Promise<void> {
  // The oldest roots are likely to stay the longest.
  const others = discovery.state.registry.oldestRoots().filter(({ peerId }) => peerId !== discovery.self.id)
  const tell = async (root: ActorRecord): Promise<unknown> => await ask(rpc.portal(targetOf(root)), WITNESS, act)
  const send = async (): Promise<unknown> => await Promise.allSettled(others.slice(0, MAX_WITNESSES).map(tell))
  // The actor's own scope is about to be cancelled.
  await waitAtMost(WITNESS_MS, CancelScope.beside(currentScope()).run(send))
}

/**
 * Validates a received copy and drops unknown fields.
 *
 * @throws InvalidArgument unless it reports that the sender itself was cancelled, drained or killed
 */
export function readAuditCopy(peer: string, received: unknown): ActorEvent {
  const item = readObserved({ event: received })
  const event = item !== undefined && 'event' in item ? item.event : undefined
  const isEnd = event?.type === 'act' && ['cancel', 'drain', 'kill'].includes(event.act) && isRef(event.by)
  if (!isEnd || event.actor.id !== peer || event.target.id !== peer)
    throw new InvalidArgument('a root may only report that it was cancelled or killed itself')
  const { at, seq, act, by, why } = event
  const target = { name: event.actor.name, id: peer }
  const { name, id, observer } = by
  return {
    at,
    actor: target,
    seq,
    type: 'act',
    act,
    by: { name, id, observer: observer === true },
    target,
    ...(why === undefined ? {} : { why }),
  }
}
