import { LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { release } from '../../node/network/libp2p-internals/fast-path/release.ts'
import type { HeapMeter } from './heap-budget.ts'
import { asCopy } from './temporal.ts'
import { transferable } from './transferable.ts'
import { ValueReader } from './value-reader.ts'
import { Encoded, ValueWriter } from './value-writer.ts'

/** By default, a larger message takes the writer's buffer with it, which bounds the memory kept between messages. */
export const MAX_SHARED_BYTES = 128 * 1024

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

/** Like {@link encode}, but the next encoding overwrites a result of up to `sharedBytes`. */
export function encodeInPlace(value: unknown, sharedBytes: number = MAX_SHARED_BYTES): Uint8Array {
  const writer = idleWriter ?? new ValueWriter()
  idleWriter = undefined
  const bytes = writer.write(value)
  if (bytes.byteLength <= sharedBytes) idleWriter = writer
  return bytes
}

/**
 * Does the work of `transferable()` and {@link encode} in one pass, with the same bytes. Returns undefined if the value
 * needs those two: if it is no tree, cannot be sent, or holds an error.
 */
export function encodeIfTree(value: object, maxBytes?: number): EncodedTree | undefined {
  const writer = idleWriter ?? new ValueWriter()
  idleWriter = undefined
  const bytes = writer.writeIfTree(value, maxBytes)
  if (bytes !== undefined) return new EncodedTree(value, bytes, writer)
  if (writer.size <= MAX_SHARED_BYTES) idleWriter = writer
  return undefined
}

/** A tree and its encoding. It keeps its writer, so other values can be encoded until it is sent. */
export class EncodedTree extends Encoded {
  readonly tree: object
  readonly #writer: ValueWriter

  constructor(tree: object, bytes: Uint8Array, writer: ValueWriter) {
    super(bytes)
    this.tree = tree
    this.#writer = writer
  }

  /** Lets the next encoding overwrite a result of up to `sharedBytes`, as after {@link encodeInPlace}. */
  returnWriter(sharedBytes: number): this {
    if (this.bytes.byteLength <= sharedBytes) idleWriter = this.#writer
    return this
  }
}

/** Frees an encoding that is no longer needed, if it is large enough to have a buffer of its own. */
export function releaseEncoded(bytes: Uint8Array): void {
  if (bytes.byteLength > MAX_SHARED_BYTES) release(new Uint8Array(bytes.buffer))
}

/** Copies a value as a call would. @throws InvalidArgument with the path to a part that cannot be sent */
export function copyValue<T>(value: T, path: string): T {
  const bytes = encode(transferable(value, path))
  return asCopy(() => decode(bytes)) as T
}

/**
 * @param makesViews whether the value's Buffers are views of `bytes`, which the caller then gives up
 * @throws ProtocolError when the bytes are not one well-formed value
 * @throws LimitExceeded when the value needs more heap than the meter allows
 */
export function decode(bytes: Uint8Array, makesViews = false, meter?: HeapMeter): unknown {
  const reader = new ValueReader(bytes, makesViews, meter)
  let value: unknown
  try {
    value = reader.value()
  } catch (cause) {
    if (cause instanceof LimitExceeded) throw cause
    throw new ProtocolError(`${bytes.byteLength} bytes do not decode as msgpack`, { cause })
  }
  if (reader.at !== bytes.byteLength)
    throw new ProtocolError(`${bytes.byteLength} bytes do not decode as msgpack: the value ends after ${reader.at}`)
  return value
}
