import { dependOn } from '../../node/scopes/open-work.ts'
import { isPortal } from '../access/loans.ts'
import { copyValue, decode, encode, encodeIfTree, MAX_SHARED_BYTES } from '../codec/codec.ts'
import { asCopy } from '../codec/temporal.ts'
import { isObject, isPlain } from '../codec/transferable.ts'
import { holdStreams, isStream } from '../streams/stream-sources.ts'
import { transferableArguments } from './request.ts'

/** Items and fields of a call's arguments that are copied one by one. The codec copies the parts below them. */
const MAX_WALKED = 256
/** An array with an object at this index is taken for a table, and is one part: its rows may be too small to share. */
const TABLE_INDEX = 16
/** From this many bytes, calls share the copy of a part that has not changed between them. */
const SHARED_COPY_BYTES = 1_024

/** The latest copy of each large part, for as long as a call has it, and the bytes by which to compare that copy. */
const latestCopies = new WeakMap<object, WeakRef<object>>()
const copiedBytes = new WeakMap<object, Uint8Array>()

/**
 * Makes a call that takes charge of its arguments. `call` gets a copy of the values, which later changes do not reach.
 * The streams among them are watched for errors from now on, and are closed when the call ends without reading them.
 *
 * Rejects with `InvalidArgument` if a value cannot be sent.
 */
export function takeArguments<T>(
  args: readonly unknown[],
  call: (values: readonly unknown[]) => Promise<T>,
): Promise<T> {
  const release = args.some(isStream) ? holdStreams(args) : undefined
  let outcome: Promise<T>
  try {
    outcome = call(copyArguments(args))
  } catch (error) {
    outcome = Promise.reject(error)
  }
  return release === undefined ? outcome : dependOn(outcome.finally(release), [outcome])
}

/**
 * Runs the part of a call that throws at once. If it throws, the streams among the arguments are closed.
 *
 * @param given is passed to `begin`, so that a hot path needs no closure
 */
export function closeOnThrow<T, Given>(args: readonly unknown[], begin: (given: Given) => T, given?: Given): T {
  try {
    return begin(given!)
  } catch (error) {
    closeStreams(args)
    throw error
  }
}

/** Closes the streams among the arguments of a refused call, unless another call has them. */
export function closeStreams(args: readonly unknown[]): void {
  if (args.some(isStream)) void holdStreams(args)()
}

/** Copies all but streams and portals. @throws InvalidArgument with the path to a value that cannot be sent */
export function copyArguments(args: readonly unknown[]): readonly unknown[] {
  if (args.every(isPlain)) return args
  const values = args.map(nullUnlessCopied)
  const checked = transferableArguments(values)
  // A graph's parts may refer to each other, so it is copied as one.
  const copies = (
    checked === values ? copyTree(values, MAX_WALKED) : copyPart(checked, values.find(isObject))
  ) as unknown[]
  return args.map((arg, index) => (values[index] === null ? arg : copies[index]))
}

/** Like {@link copyArguments}, but no other call has a part of the result. */
export function copyUnshared(args: readonly unknown[]): readonly unknown[] {
  return copyValue(args.map(nullUnlessCopied), 'args').map((copy, index) => copy ?? args[index])
}

function nullUnlessCopied(arg: unknown): unknown {
  return isPlain(arg) || isStream(arg) || isPortal(arg) ? null : arg
}

/** The cheapest copy for a call that waits: the encoding of its arguments. Undefined unless they are a small tree. */
export function encodeIfSmall(args: readonly unknown[]): Uint8Array | undefined {
  const tree = encodeIfTree(args, SHARED_COPY_BYTES)?.returnWriter(MAX_SHARED_BYTES)
  return tree && Buffer.from(tree.bytes)
}

/** @param room the items and fields that may still be walked, which the children divide among them */
function copyTree(value: unknown, room: number): unknown {
  if (!isObject(value)) return value
  if (Array.isArray(value) && value.length <= room && !isObject(value[TABLE_INDEX]))
    return value.map((item) => copyTree(item, room / value.length))
  const keys = Object.getPrototypeOf(value) === Object.prototype ? Object.keys(value) : undefined
  if (keys === undefined || keys.length > room) return copyPart(value)
  const copy: Record<string, unknown> = { ...value }
  for (const key of keys) copy[key] = copyTree(copy[key], room / keys.length)
  return copy
}

/** Reuses the latest copy of `source` if the part is unchanged. So many queued calls hold one large argument once. */
function copyPart(part: object, source: object = part): object {
  const isView = ArrayBuffer.isView(part)
  const bytes = isView ? bytesOf(part) : encode(part)
  const latest = latestCopies.get(source)?.deref()
  if (latest !== undefined && Buffer.compare(bytes, copiedBytes.get(latest)!) === 0) return latest
  const copy = asCopy(() => decode(isView ? encode(part) : bytes, true)) as object
  if (bytes.byteLength < SHARED_COPY_BYTES) return copy
  latestCopies.set(source, new WeakRef(copy))
  copiedBytes.set(copy, ArrayBuffer.isView(copy) ? bytesOf(copy) : bytes)
  return copy
}

function bytesOf(view: ArrayBufferView): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
}
