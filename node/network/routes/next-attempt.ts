// What to try when a peer does not answer its dial, and what a failure means. These functions are pure.
import type { Failure, PeerRecord } from '../connections/peer-records.ts'
import type { SearchWidth } from './route-map.ts'

/** For this long, the result of a failed search stands for further ones. @limit Internal */
const NO_ROUTE_MS = 1_000
/** For this long after a direct connection has closed, a failed dial probably means that its peer has died. @limit Internal */
const JUST_CLOSED_MS = 30_000
/** For this long, the failed search for such a peer stands for discovery's redials. @limit Internal */
const REDIALS_MS = 5_000

type History = Pick<PeerRecord, 'lastRoute' | 'failure'>

export interface Situation {
  readonly now: number
  /** Whether the peer is an actor that is called, and not a seed or a root that was lost. */
  readonly isCall: boolean
  readonly mayBeRemote: boolean
  readonly isOverloaded: boolean
  /** Whether the mesh suspects that the peer has died. */
  readonly isSuspect: boolean
}

/** `dial` only waits for the dial, `fail` repeats the last search's failure, and a width searches for a relay. */
export type Attempt = 'dial' | 'fail' | SearchWidth

/**
 * Chooses whether to search for a relay to a peer that does not answer its dial, and how many relays to ask.
 *
 * A call asks any relay. Discovery asks fewer where it can, because it repeats its dials. If the peer has probably just
 * died, both begin with the relays that are already connected: dozens of roots look for it, and each would otherwise dial
 * eight. That holds in an overload too. The failure ends in a verdict, and a single relay may be behind the same firewall.
 */
export function nextAttempt(history: History, situation: Situation): Attempt {
  const { now, isCall, mayBeRemote, isOverloaded, isSuspect } = situation
  const { lastRoute, failure } = history
  // The relay that has just gone may have been the only root with an address for other machines.
  if (lastRoute?.kind === 'local' || (lastRoute?.kind !== 'indirect' && !mayBeRemote)) return 'dial'
  const isPartial = failure?.isPartial === true
  const standsMs = failure?.isAfterClose === true && isPartial && !isCall ? REDIALS_MS : NO_ROUTE_MS
  // A call fails only after a search that may ask any relay.
  if (failure !== undefined && now - failure.at < standsMs) return isCall && isPartial ? 'any' : 'fail'
  if (hasJustClosed(history, now)) return 'connected'
  if (isCall) return 'any'
  if (isOverloaded) return 'one'
  // A wide search costs handshakes. A suspect that lives will refute, and is sought widely after that.
  return failure === undefined || isSuspect ? 'connected' : 'any'
}

/** A refused dial says something about a peer only if a dial, by either side, has connected the two before. */
export function refusalSuggestsDeath(history: History, { mayBeAlive, isPartial, isAfterClose }: Failure): boolean {
  if (mayBeAlive) return false
  return isPartial === true ? isAfterClose === true : history.lastRoute?.kind === 'dialled'
}

export function hasJustClosed({ lastRoute }: History, now: number): boolean {
  return lastRoute?.kind === 'dialled' && now - lastRoute.closedAt < JUST_CLOSED_MS
}
