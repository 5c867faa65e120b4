import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { RotateResult } from './confirmations.ts'
import { currentLedger } from './ledger-keeper.ts'
import { MAX_OVERLAP_MS, MIN_OVERLAP_MS, OVERLAP_MS } from './rotation.ts'

/** Options for `rotateSecret`. */
export interface RotateOptions {
  /** How long the old secret stays valid for new connections, in milliseconds: 1 second to 1 hour; default 60,000. */
  readonly overlapMs?: Milliseconds
}

const ROTATE_OPTIONS: OptionTypes<RotateOptions> = {
  overlapMs: option.orDuration(option.integer(MIN_OVERLAP_MS, MAX_OVERLAP_MS)),
}

/**
 * Replaces the secret of a running named mesh. It interrupts no connections, calls, streams or actors. All earlier
 * invitations of members become invalid.
 *
 * The new secret spreads from root to root. An offline root can fetch it from another within seven days, if it kept its
 * identity and that root or this one saw it before the rotation. Banned members never get it. A root that joins with
 * the old secret after the rotation is disconnected when the overlap ends, and needs a new invitation.
 *
 * @throws InvalidArgument when the overlap is out of bounds
 * @throws GreenroomError `NO_LEDGER` outside a root of a named mesh
 * @example
 * ```ts
 * const { confirmed, unconfirmed } = await rotateSecret()
 * console.log(`confirmed: ${confirmed.join(', ')}; later: ${unconfirmed.join(', ')}`)
 * ```
 */
export async function rotateSecret(options: RotateOptions = {}): Promise<RotateResult> {
  const { overlapMs = OVERLAP_MS } = readOptions('rotateSecret', options, ROTATE_OPTIONS)
  const keeper = currentLedger()
  await keeper.catchUp()
  return await keeper.rotate(overlapMs)
}
