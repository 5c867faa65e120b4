// When callers of entities try again, and for how long. Pages load this too, so it imports nothing from Node.
//
// An actor (client/attempts.ts) follows the replicas by gossip, and routes each call itself. A page
// (web/entity-attempts.ts) leaves that to its gateway or to any replica, which repeats the call as an actor does. So a
// page repeats only what is lost on the way there. It pauses longer, because each of its attempts loads the gateway.
import { backoffMs, equalJitter, jitter } from '../../node/async/backoff.ts'
import { ActorDied } from '../../node/errors/errors.ts'
import { isStopping } from '../../rpc/caller/refusals.ts'

/** The longest pause of an actor between two attempts. */
const MAX_ACTOR_PAUSE_MS = 250
/** The first and the longest pause of a page between two attempts. @limit Internal */
const FIRST_PAGE_PAUSE_MS = 50
const MAX_PAGE_PAUSE_MS = 2_000
/** How long an actor looks for a replica that can read a newer state. Gossip of a new replica takes a moment. */
export const NEWER_REPLICA_MS = 3_000
/** How long a page's call waits for the first replica of a kind. It then fails with `NO_MEMBER`. @limit Internal */
export const PAGE_REPLICA_WAIT_MS = 10_000

/** Whether the replica, or the way to it, is gone or going. Another replica may then serve the call. */
export function isReplicaLost(error: unknown): boolean {
  return error instanceof ActorDied || isStopping(error)
}

/** An actor's pause after a number of earlier ones. The first is 0, because a stale row needs only a new load. */
export function actorPauseMs(earlierPauses: number): number {
  if (earlierPauses === 0) return 0
  return Math.ceil(jitter(backoffMs(earlierPauses, 1, MAX_ACTOR_PAUSE_MS)))
}

/** A page's pause after a number of earlier ones. */
export function pagePauseMs(earlierPauses: number): number {
  return equalJitter(backoffMs(earlierPauses, FIRST_PAGE_PAUSE_MS, MAX_PAGE_PAUSE_MS))
}
