import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { type Fence, publicTerm } from '../core/state/token.ts'

/** No release before this time had term offsets, so an earlier one is from a wrong clock. */
const EARLIEST_OFFSET = Date.UTC(2025, 0)
const UNSET_CLOCK =
  "this mesh began on a machine whose clock was years behind, so its fencing tokens may sort below an earlier mesh's: set that clock, and stop all roots before you start them again"

/**
 * Lets an external resource detect a stale holder. Later holders have higher tokens, so the resource stores the highest
 * token that it has seen and rejects lower ones (Kleppmann, "How to do distributed locking", 2016).
 *
 * Tokens also rise when all machines have lost their files, because a new mesh starts its terms at the time of its
 * founding. If the clock was set back, that needs the files of a machine that was in the previous mesh.
 */
export interface FencingToken {
  /** The term of the arbiter that granted it. Store it as a 64-bit integer. */
  readonly term: number
  /** The sequence number of the grant in that term; 0 for the arbiter's own token. */
  readonly serial: number
  /**
   * The token as a sortable string of at most 256 characters. Compare by code unit: `<` in JavaScript, a binary
   * collation in a database. No two grants have the same.
   */
  readonly order: string
}

/**
 * Orders fencing tokens: negative when `a` is the older one, 0 when they are the same.
 *
 * @example
 * ```ts
 * if (compareFencingTokens(token, highest) < 0) throw new Error('this writer is stale')
 * ```
 */
export function compareFencingTokens(a: FencingToken, b: FencingToken): number {
  return a.order < b.order ? -1 : a.order > b.order ? 1 : 0
}

/** The public view of a fence; `serial` is 0 for an arbiter's own token. */
export function fencingToken(fence: Fence): FencingToken {
  const { inc, peerId, serial, offset } = fence
  if (offset > 0 && offset < EARLIEST_OFFSET) warnRarely(fencingToken, 'discovery', UNSET_CLOCK)
  const term = publicTerm(fence)
  return { term, serial, order: `${fixed(term)}.${fixed(inc)}.${peerId}.${fixed(serial)}` }
}

/** Pads to a fixed width, so that strings sort in numeric order. */
function fixed(number: number): string {
  return number.toString(16).padStart(14, '0')
}
