// How a gateway decides which errors of runs a user sees. `view` runs at the replica, and may copy an error's text anywhere.
// So the replica makes a view for each way to hide the error, and the gateway sends one of them to the page.
import { encode } from '../../rpc/codec/codec.ts'

/** An encoded view, made with these parts of the error hidden. They are positions in the list of `errorsIn`. */
export type ViewChoice = readonly [hidden: readonly number[], view: Uint8Array]

/**
 * Sent in place of a view. The tag is the gateway's own random text, so no stored value can pass for this. The choice that
 * hides least is first, and the last hides all that can be hidden.
 */
export type ViewChoices = readonly [tag: string, error: Uint8Array, choices: readonly ViewChoice[]]

export function isViewChoices(value: unknown, tag: string): value is ViewChoices {
  return Array.isArray(value) && value[0] === tag
}

/** The bytes with which encoded choices begin. */
export function startOfChoices(tag: string): Uint8Array {
  // Each null takes one byte.
  return encode([tag, null, null]).subarray(0, -2)
}
