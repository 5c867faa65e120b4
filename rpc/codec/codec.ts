import { ProtocolError } from '../../node/errors/errors.ts'
import { registerErrorExtension } from './error-extension.ts'
import { fromGraph } from './decode-graph.ts'
import { addExtension, Packr, RESET_BUFFER_MODE, REUSE_BUFFER_MODE, Unpackr } from './msgpack.ts'
import { transferable } from './transferable.ts'
import { ValueGraph } from './encode-graph.ts'

/** Bytes of memory that the encoder keeps between values. */
const MAX_KEPT_BYTES = 256 * 1024
const FIRST_KEPT_BYTES = 8 * 1024

// References are off, because they let a few hostile bytes decode to a huge value; shared objects use ValueGraph.
// Objects are sent as msgpackr records, redefined in each message, to distinguish them from a Map. Without `moreTypes`,
// msgpackr 2.1.3 packs bytes of earlier messages into typed arrays. Like `structuredClone`, the codec ignores `toJSON`.
const packr = new Packr({ moreTypes: true, useToJSON: false })
// A separate instance keeps peers' record definitions away from the encoder. `copyBuffers` stops decoded bytes from
// sharing, and pinning, the network chunk.
const unpackr = new Unpackr({ structuredClone: false, mapsAsObjects: false, copyBuffers: true })
let encoding = false
registerErrorExtension(() => encoding)
addExtension({ Class: ValueGraph, type: 0x67, write: ({ nodes }: ValueGraph) => nodes, read: fromGraph })

/** A range of the encoder's shared buffer. The next encoding overwrites it. */
export interface Encoded {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
}

/**
 * Encodes a value as a self-contained msgpack message, with msgpackr's extensions.
 *
 * @param value must be a tree; pass user values through `transferable()` first
 */
export function encode(value: unknown): Uint8Array {
  return pack(value)
}

function pack(value: unknown, mode?: number): Buffer {
  encoding = true
  try {
    const bytes = packr.pack(value, mode)
    if (bytes.buffer.byteLength > MAX_KEPT_BYTES) packr.useBuffer(Buffer.allocUnsafeSlow(FIRST_KEPT_BYTES))
    return bytes
  } finally {
    encoding = false
  }
}

/** Copies a value as a call would. @throws InvalidArgument with the path to a part that cannot be sent */
export function copyValue<T>(value: T, path: string): T {
  return decode(encode(transferable(value, path))) as T
}

/** Like {@link encode}, but into the shared buffer. Copy the result before encoding anything else. */
export function encodeInPlace(value: unknown): Encoded {
  // In these modes msgpackr returns its whole buffer with `start` and `end` set, which its types omit.
  const whole = pack(value, REUSE_BUFFER_MODE | RESET_BUFFER_MODE) as Buffer & { start: number; end: number }
  const { start, end } = whole
  return { bytes: whole, start, end }
}

/** @throws ProtocolError when the bytes are not one well-formed value */
export function decode(bytes: Uint8Array): unknown {
  first.end = 0
  // A Buffer is sent as msgpack's `bin`, which msgpackr decodes to the class of its input.
  const input = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  try {
    // `unpack` reports trailing bytes using `JSON.stringify`, which can take minutes on 300 bytes of shared references.
    unpackr.unpackMultiple(input, takeFirst)
  } catch (cause) {
    throw new ProtocolError(`${bytes.byteLength} bytes do not decode as msgpack`, { cause })
  }
  const { value, end } = first
  first.value = undefined
  if (end !== bytes.byteLength)
    throw new ProtocolError(`${bytes.byteLength} bytes do not decode as msgpack: the value ends after ${end}`)
  return value
}

const first: { value: unknown; end: number } = { value: undefined, end: 0 }

function takeFirst(value: unknown, _start?: number, end = 0): boolean {
  first.value = value
  first.end = end
  return false
}
