import { ProtocolError } from '../../node/errors/errors.ts'
import { fromGraph } from './decode-graph.ts'
import { decodeErrorValue } from './error-codec.ts'
import { addExtension, EXTENSION, Unpackr } from './msgpack.ts'
import { transferable } from './transferable.ts'
import { ValueWriter } from './value-writer.ts'

/** A larger message takes the writer's buffer with it, which also bounds the memory kept between messages. */
export const MAX_SHARED_BYTES = 128 * 1024

// References are off, because they let a few hostile bytes decode to a huge value; shared objects use ValueGraph.
// `copyBuffers` stops decoded bytes from sharing, and pinning, the network chunk.
const unpackr = new Unpackr({ structuredClone: false, mapsAsObjects: false, copyBuffers: true })
addExtension({ type: EXTENSION.error, read: decodeErrorValue })
addExtension({ type: EXTENSION.graph, read: fromGraph })

/** Unset while it writes, because an error's getter may encode another value. */
let idleWriter: ValueWriter | undefined

/**
 * Encodes a value as a self-contained msgpack message, with msgpackr's extensions.
 *
 * @param value must be a tree; pass user values through `transferable()` first
 */
export function encode(value: unknown): Uint8Array {
  const bytes = encodeInPlace(value)
  return bytes.byteLength > MAX_SHARED_BYTES ? bytes : Buffer.from(bytes)
}

/** Like {@link encode}, but the next encoding overwrites a result of up to {@link MAX_SHARED_BYTES}. */
export function encodeInPlace(value: unknown): Uint8Array {
  const writer = idleWriter ?? new ValueWriter()
  idleWriter = undefined
  const bytes = writer.write(value)
  if (bytes.byteLength <= MAX_SHARED_BYTES) idleWriter = writer
  return bytes
}

/** Copies a value as a call would. @throws InvalidArgument with the path to a part that cannot be sent */
export function copyValue<T>(value: T, path: string): T {
  return decode(encode(transferable(value, path))) as T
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
