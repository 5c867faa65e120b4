// What `greenroom exec` and a host send each other.
import { InvalidArgument, ProtocolError } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'

/** The command of `exec`, in bytes. More is refused. @limit Deployments */
// Linux starts no shell with a script of 128 KiB, and quoting makes it longer.
const MAX_EXEC_BYTES = 32 * 1_024

export interface Terminal {
  readonly columns: number
  readonly rows: number
  /** The value of `TERM`. */
  readonly type: string
}

export interface ExecRequest {
  readonly words: readonly string[]
  /** Set if the caller wants the command to run in one. */
  readonly terminal?: Terminal | undefined
}

export type ExecEvent =
  | { readonly type: 'started'; readonly hasTerminal: boolean }
  | { readonly type: 'output'; readonly fd: 1 | 2; readonly bytes: Uint8Array }
  | { readonly type: 'exited'; readonly code: number }

const size = shape.integer(0, 65_535)
const REQUEST = shape.object({
  words: shape.list(shape.string),
  terminal: shape.optional(shape.object({ columns: size, rows: size, type: shape.text(0, 256) })),
})
const EVENT = shape.variant('type', [
  shape.object({ type: shape.oneOf('started'), hasTerminal: shape.boolean }),
  shape.object({ type: shape.oneOf('output'), fd: shape.oneOf(1, 2), bytes: shape.bytes(0, Infinity) }),
  shape.object({ type: shape.oneOf('exited'), code: shape.count }),
])

/** @throws InvalidArgument */
export function readExecRequest(given: unknown): ExecRequest {
  const request = shape.read(REQUEST, given, (why) => new InvalidArgument(`the command is malformed: ${why}`))
  const text = request.words.join(' ')
  if (text.trim() === '') throw new InvalidArgument('give a command, as in: greenroom exec shop -- node -v')
  if (Buffer.byteLength(text) > MAX_EXEC_BYTES)
    throw new InvalidArgument(`the command has over ${MAX_EXEC_BYTES} bytes: pass such data as its input`)
  return request
}

/** @throws ProtocolError */
export function readExecEvent(given: unknown): ExecEvent {
  return shape.read(EVENT, given, (why) => new ProtocolError(`its report of the command is malformed: ${why}`))
}
