import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes } from '../../node/input/read-options.ts'
import { currentLedger, type Telling } from './ledger-keeper.ts'
import { MAX_OVERLAP_MS, MIN_OVERLAP_MS, OVERLAP_MS } from './rotation.ts'

export interface RotateOptions {
  /** Milliseconds that the former secret goes on to open connections, 1 second to 1 hour; default 60,000. */
  readonly overlapMs?: number
}

const ROTATE_OPTIONS: OptionTypes<RotateOptions> = { overlapMs: option.integer(MIN_OVERLAP_MS, MAX_OVERLAP_MS) }

/** What became of a change of the secret. */
export interface RotatedSecret extends Telling {
  /** How often the secret of this mesh has changed. */
  readonly epoch: number
  /** Until when the former secret opens connections here: milliseconds since 1970. */
  readonly until: number
}

/**
 * Changes the secret of a named mesh while it runs: connections, calls and streams go on, and so do actors below every root.
 *
 * Roots tell each other. A root that was away gets the new secret at the door of another one within seven days, if it was seen by
 * that one, or by the one that changed the secret, before the change, and has kept its identity. Nobody is told who is banned, nor
 * who came with the former secret after the change: that one is cut off when the former secret ends, and needs a new invitation. Invitations that were made before are worth nothing afterwards.
 *
 * @throws InvalidArgument when the overlap is out of bounds
 * @throws GreenroomError `NO_LEDGER` when this process is no root of a named mesh
 * @example
 * ```ts
 * const { told, untold } = await rotateSecret()
 * console.log(`told at once: ${told.join(', ')}; later: ${untold.join(', ')}`)
 * ```
 */
export async function rotateSecret(options: RotateOptions = {}): Promise<RotatedSecret> {
  const { overlapMs = OVERLAP_MS } = readOptions('rotateSecret', options, ROTATE_OPTIONS)
  return await currentLedger().rotate(overlapMs)
}
