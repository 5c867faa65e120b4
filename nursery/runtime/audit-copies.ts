import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ActorEvent } from '../../node/actor/actor-events.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { WITNESS } from './builtins.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import { isRef, readObserved } from '../events/observed.ts'
import { encodeAct } from '../events/wire-acts.ts'

/** Roots that receive a copy of the event when another root is cancelled, drained or killed. @limit Internal */
const MAX_WITNESSES = 3
/** Milliseconds that the stopping root waits for them, at most. @limit Internal */
const WITNESS_MS = 200

/** Copies the event that stops this root to other roots. A root has no parent to remember it. */
export async function sendAuditCopies(rpc: Rpc, discovery: Discovery, act: ActorEvent): Promise<void> {
  // The oldest roots are likely to stay the longest.
  const others = discovery.state.registry.oldestRoots().filter(({ peerId }) => peerId !== discovery.self.id)
  const tell = async (root: ActorRecord): Promise<unknown> =>
    await ask(rpc.portal(targetOf(root)), WITNESS, encodeAct({ event: act }).event)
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
