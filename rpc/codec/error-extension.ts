import { decodeErrorValue, encodeErrorValue } from './error-codec.ts'
import { isError } from '../../node/errors/is-error.ts'
import { ErrorValue } from './error-value.ts'
import { addExtension } from './msgpack.ts'

/** The msgpack extension of errors that are part of a value. */
export const ERROR_EXTENSION = 0x45

/** The buffer and offset that msgpackr passes to an in-place extension. */
interface Room {
  readonly target: Uint8Array
  readonly position: number
}
type Write = (value: unknown, makeRoom: (bytes: number) => Room, pack: (value: unknown) => void) => void

const write: Write = (value, makeRoom, pack) => {
  const { target, position } = makeRoom(3)
  target.set([0xd4, ERROR_EXTENSION, 0], position)
  pack(value instanceof ErrorValue ? value.thrown : encodeErrorValue(value as Error))
}

/**
 * Registers the extension that sends errors inside values with their class, code and causes.
 *
 * @param isEncoding whether greenroom's encoder is running; other users of this msgpackr build are not affected
 */
export function registerErrorExtension(isEncoding: () => boolean): void {
  addExtension({
    // msgpackr asks with `instanceof`, which would miss errors of other realms.
    Class: {
      [Symbol.hasInstance]: (value: unknown) => isEncoding() && (value instanceof ErrorValue || isError(value)),
    },
    type: ERROR_EXTENSION,
    pack: write,
    read: decodeErrorValue,
  } as unknown as Parameters<typeof addExtension>[0])
}
