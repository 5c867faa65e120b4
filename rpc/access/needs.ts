// What each request needs. `decide` compares it with what the sender holds.
import {
  type CALL,
  CANCEL,
  CANCEL_ACTOR,
  DESCRIBE,
  EXTEND,
  KINSHIP,
  type LaneRequest,
  PING,
  PONG,
  STATS,
} from '../wire/protocol.ts'
import type { Right } from './rights.ts'

/**
 * A right, or one of:
 *
 * - `nothing`: any connected peer, guests included
 * - `membership`: any member, for the mesh's own upkeep
 * - `membership or see`: discovery's state, which every member receives anyway
 * - `any call`: the right to call at least one function
 * - `own tree`: cannot be granted
 */
export type Need = Right | 'nothing' | 'membership' | 'membership or see' | 'any call' | 'own tree'

/**
 * Requests on a lane, except CALL, for which `Builtins.needsOf` answers. Replies and stream frames belong to a call, and
 * have no effect without one.
 */
export const FRAME_NEEDS = {
  /** These two reach only the sender's own calls. */
  [CANCEL]: 'nothing',
  [EXTEND]: 'nothing',
  [CANCEL_ACTOR]: 'end',
  /** The reply lists only the functions that the sender may call. */
  [DESCRIBE]: 'nothing',
  [STATS]: 'see',
  [KINSHIP]: 'nothing',
  [PING]: 'nothing',
  [PONG]: 'nothing',
} as const satisfies Record<Exclude<LaneRequest['type'], typeof CALL>, Need>
