import type { Operator } from '../../node/actor/actor-events.ts'
import { showActor } from '../../node/errors/errors.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'

/** Characters kept of a reason or name. @limit Internal, with MAX_OBSERVER_NAME */
export const MAX_REASON = 1_000
const MAX_OBSERVER_NAME = 256
/** Milliseconds by which a cancel or kill is delayed, so that observers receive its event first. */
export const EVENT_FLUSH_MS = 10

/**
 * Identifies the sender of a request. The peer id comes from the connection, and the name from the peer's signed
 * record. A peer without a record is an observer and supplies its own name.
 */
export function requesterOf(discovery: Discovery | undefined, peer: string, as?: unknown): Operator {
  const record = discovery?.state.registry.get(peer)
  if (record !== undefined) return { name: record.name, id: peer, observer: false }
  return { name: typeof as === 'string' ? as.slice(0, MAX_OBSERVER_NAME) : '', id: peer, observer: true }
}

/** Formats a requester for a cancel reason. */
export function showRequester(operator: Operator): string {
  return operator.name === '' ? showActor({ name: 'somebody', id: operator.id }) : showActor(operator)
}

export function readReason(why: unknown): string {
  return typeof why === 'string' && why !== '' ? why.slice(0, MAX_REASON) : 'no reason was given'
}
