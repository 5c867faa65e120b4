import { types } from 'node:util'
import { isError } from '../../node/errors/is-error.ts'
import { release } from '../../node/network/libp2p-internals/fast-path/release.ts'
import { isPlainText, toGraph, TYPED_ARRAYS, ValueGraph } from './encode-graph.ts'
import { encodeErrorValue } from './error-codec.ts'
import { ErrorValue } from './error-value.ts'
import { ARRAY_BUFFER, bigintToBytes, DATA_VIEW, EXTENSION, FIRST_RECORD, INVALID_DATE } from './msgpack.ts'
import type { KeySet, TreeSink } from './record-walks.ts'
import { encodeTemporal, isTemporal } from './temporal.ts'
import { walkTree } from './transferable.ts'
import {
  MAX_HEAD_BYTES,
  roomForText,
  SHORT_TEXT,
  SHORT_TEXT_BYTES,
  writeArrayHead,
  writeMapHead,
  writeNumber,
  writeShortText,
  writeSized,
  writeText,
} from './write-primitives.ts'

const FIRST_BYTES = 8 * 1024
/** Key sets whose ids take one byte. The ids of the others take two. */
const SHORT_IDS = 32
const DICTIONARY_KEYS = 128
/** The ids that msgpackr's records have. When a message has used them all, they are defined again. */
const RECORD_IDS = 8_192
/** Bounds the time of a search. A key set that is not found is only defined again. */
const MAX_COMPARISONS = 64
/** Sizes of the two hash tables. Each is a power of two. */
const BUCKETS = 4_096
const RECENT_SLOTS = 32
/** Bytes written before a value has passed its check. It may yet become a graph, which has each repeated text only once. */
const MAX_UNCHECKED_BYTES = 64 * 1024 * 1024

/** A value that is already encoded. Writers copy its bytes. */
export class Encoded {
  readonly bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }
}

/** Writes trees in msgpackr's format, in which an object is a *record*: the id of its key set, then its values. */
export class ValueWriter implements TreeSink {
  #bytes = Buffer.allocUnsafeSlow(FIRST_BYTES)
  #capacity = FIRST_BYTES
  #end = 0
  #maxBytes = MAX_UNCHECKED_BYTES
  readonly #keySets = new KeySets()

  /** Returns a view of the writer's buffer, which the next call overwrites. */
  write(value: unknown): Buffer {
    this.#end = 0
    this.#value(value)
    this.#keySets.clear()
    return this.#bytes.subarray(0, this.#end)
  }

  /** Like {@link write}, but checks the value meanwhile. Returns undefined if it needs `transferable()`, or is too large. */
  writeIfTree(value: object, maxBytes: number = MAX_UNCHECKED_BYTES): Buffer | undefined {
    this.#end = 0
    this.#maxBytes = maxBytes
    const isTree = walkTree(value, this)
    this.#keySets.clear()
    return isTree ? this.#bytes.subarray(0, this.#end) : undefined
  }

  /** The bytes of the last value, even if it was not finished. */
  get size(): number {
    return this.#end
  }

  /** Writes short ASCII texts, numbers and booleans itself, because further calls would cost as much as that work. */
  leaf(value: unknown): boolean {
    this.#reserve(SHORT_TEXT_BYTES)
    const bytes = this.#bytes
    const at = this.#end
    if (typeof value === 'string' && value.length < SHORT_TEXT) {
      const { length } = value
      let bits = 0
      for (let i = 0; i < length; i++) {
        const code = value.charCodeAt(i)
        bytes[at + 1 + i] = code
        bits |= code
      }
      bytes[at] = 0xa0 | length
      if (bits < 0x80) this.#end = at + 1 + length
      else this.#text(value)
    } else if (typeof value === 'string') this.#otherText(value)
    else if (typeof value === 'number') this.#end = writeNumber(bytes, at, value)
    else if (typeof value === 'boolean') bytes[this.#end++] = value ? 0xc3 : 0xc2
    else if (ArrayBuffer.isView(value) && value.byteLength > this.#maxBytes) return false
    else this.#value(value)
    return this.#end <= this.#maxBytes
  }

  beginArray(length: number): void {
    this.#reserve(MAX_HEAD_BYTES)
    this.#end = writeArrayHead(this.#bytes, this.#end, length)
  }

  beginRecord(object: object): KeySet {
    const keys = Object.keys(object)
    this.#reserve(MAX_HEAD_BYTES)
    const id = this.#keySets.intern(keys)
    if (id < 0) this.#defineKeySet(~id, keys)
    else this.#keySetId(id)
    return this.#keySets.get(id < 0 ? ~id : id)
  }

  beginMap(size: number): void {
    this.#reserve(MAX_HEAD_BYTES)
    this.#end = writeMapHead(this.#bytes, this.#end, size)
  }

  beginSet(size: number): void {
    this.#reserve(MAX_HEAD_BYTES)
    this.#tag(EXTENSION.set)
    this.beginArray(size)
  }

  #value(value: unknown): void {
    // This also covers every number and header.
    this.#reserve(SHORT_TEXT_BYTES)
    if (typeof value === 'string') this.#text(value)
    else if (typeof value === 'number') this.#end = writeNumber(this.#bytes, this.#end, value)
    else if (typeof value === 'boolean') this.#bytes[this.#end++] = value ? 0xc3 : 0xc2
    else if (value === null) this.#bytes[this.#end++] = 0xc0
    else if (value === undefined) this.#tag(EXTENSION.undefined)
    else if (typeof value !== 'object') this.#rarePrimitive(value)
    else if (Array.isArray(value)) this.#array(value)
    // Reading `constructor` instead is slow when a value has many key sets.
    else if (Object.getPrototypeOf(value) === Object.prototype) this.#record(value)
    else this.#instance(value)
  }

  #rarePrimitive(value: unknown): void {
    if (typeof value === 'symbol') throw new TypeError('a symbol cannot be encoded')
    if (typeof value === 'bigint') this.#bigint(value)
    else this.#tag(EXTENSION.undefined)
  }

  #bigint(value: bigint): void {
    const isSigned = BigInt.asIntN(64, value) === value
    if (isSigned || BigInt.asUintN(64, value) === value) {
      this.#bytes[this.#end++] = isSigned ? 0xd3 : 0xcf
      this.#end = this.#bytes.writeBigUInt64BE(BigInt.asUintN(64, value), this.#end)
      return
    }
    const content = bigintToBytes(value)
    if (content.length === 16) this.#bytes[this.#end++] = 0xd8
    else this.#end = writeSized(this.#bytes, this.#end, 0xc7, content.length)
    this.#bytes[this.#end++] = EXTENSION.bigint
    this.#copy(content)
  }

  #text(text: string): void {
    const end = writeShortText(this.#bytes, this.#end, text)
    if (end === 0) this.#otherText(text)
    else this.#end = end
  }

  #otherText(text: string): void {
    if (!isPlainText(text)) return this.#value(toGraph(text, 'a string', 0))
    this.#reserve(roomForText(text))
    this.#end = writeText(this.#bytes, this.#end, text)
  }

  #array(items: readonly unknown[]): void {
    const { length } = items
    this.#end = writeArrayHead(this.#bytes, this.#end, length)
    for (let i = 0; i < length; i++) this.#value(items[i])
  }

  #record(object: object): void {
    const { keys } = this.beginRecord(object)
    const record = object as Record<string, unknown>
    let i = 0
    // V8 reads the key of a `for in` by its position, without a look-up, unless the object is a dictionary.
    if (keys.length < DICTIONARY_KEYS)
      for (const key in record) {
        if (i === keys.length || key !== keys[i]) break
        this.#value(record[key])
        i++
      }
    for (; i < keys.length; i++) this.#value(record[keys[i]!])
  }

  #defineKeySet(id: number, keys: readonly string[]): void {
    this.#bytes[this.#end++] = id < SHORT_IDS ? 0xd4 : 0xd5
    this.#bytes[this.#end++] = EXTENSION.record
    this.#keySetId(id)
    this.#array(keys)
  }

  #keySetId(id: number): void {
    if (id < SHORT_IDS) this.#bytes[this.#end++] = FIRST_RECORD + id
    else {
      this.#bytes[this.#end++] = FIRST_RECORD + SHORT_IDS + (id % SHORT_IDS)
      this.#bytes[this.#end++] = Math.floor(id / SHORT_IDS) - 1
    }
  }

  #instance(object: object): void {
    if (ArrayBuffer.isView(object)) this.#view(object)
    else if (object instanceof Encoded) {
      this.#copy(object.bytes)
      // The copied bytes may have redefined ids.
      this.#keySets.clear()
    } else if (object instanceof Date) this.#date(object)
    else if (object instanceof RegExp) this.#tagged(EXTENSION.regExp, [object.source, object.flags])
    else if (object instanceof Map) this.#map(object)
    else if (object instanceof Set) this.#tagged(EXTENSION.set, [...object])
    else if (object instanceof ValueGraph) this.#tagged(EXTENSION.graph, object.nodes)
    else if (object instanceof ErrorValue) this.#tagged(EXTENSION.error, object.thrown)
    else if (isError(object)) this.#tagged(EXTENSION.error, encodeErrorValue(object))
    else if (types.isArrayBuffer(object)) this.#typedArray(ARRAY_BUFFER, new Uint8Array(object))
    else if (isTemporal(object)) this.#tagged(EXTENSION.error, encodeTemporal(object))
    else this.#record(object)
  }

  /** Writes a msgpack timestamp: 30 bits of nanoseconds unless they are zero, then the seconds. */
  #date(date: Date): void {
    const time = date.getTime()
    if (Number.isNaN(time)) return this.#copy(Uint8Array.of(0xd4, EXTENSION.date, INVALID_DATE))
    const seconds = Math.floor(time / 1_000)
    const ms = time - seconds * 1_000
    if (seconds < 0 || seconds >= 2 ** 32) return this.#distantDate(seconds, ms)
    this.#bytes[this.#end++] = ms === 0 ? 0xd6 : 0xd7
    this.#bytes[this.#end++] = EXTENSION.date
    if (ms !== 0) this.#end = this.#bytes.writeUInt32BE(ms * 4_000_000, this.#end)
    this.#end = this.#bytes.writeUInt32BE(seconds, this.#end)
  }

  #distantDate(seconds: number, ms: number): void {
    this.#end = writeSized(this.#bytes, this.#end, 0xc7, 12)
    this.#bytes[this.#end++] = EXTENSION.date
    this.#end = this.#bytes.writeUInt32BE(ms * 1_000_000, this.#end)
    this.#end = this.#bytes.writeBigInt64BE(BigInt(seconds), this.#end)
  }

  #map(map: ReadonlyMap<unknown, unknown>): void {
    this.#end = writeMapHead(this.#bytes, this.#end, map.size)
    for (const [key, item] of map) {
      this.#value(key)
      this.#value(item)
    }
  }

  #view(view: ArrayBufferView): void {
    if (Buffer.isBuffer(view)) {
      this.#end = writeSized(this.#bytes, this.#end, 0xc4, view.byteLength)
      this.#copy(view)
      return
    }
    // The tag also names the base class of a subclass, or of a view from another realm.
    const name: unknown = Reflect.get(view, Symbol.toStringTag)
    this.#typedArray(VIEW_TYPES.get(name) ?? DATA_VIEW, new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
  }

  #typedArray(type: number, content: Uint8Array): void {
    this.#end = writeSized(this.#bytes, this.#end, 0xc7, content.byteLength + 1)
    this.#bytes[this.#end++] = EXTENSION.typedArray
    this.#bytes[this.#end++] = type
    this.#copy(content)
  }

  #tagged(extension: number, content: unknown): void {
    this.#tag(extension)
    this.#value(content)
  }

  #tag(extension: number): void {
    this.#bytes[this.#end++] = 0xd4
    this.#bytes[this.#end++] = extension
    this.#bytes[this.#end++] = 0
  }

  #copy(content: Uint8Array): void {
    this.#reserve(content.byteLength)
    this.#bytes.set(content, this.#end)
    this.#end += content.byteLength
  }

  #reserve(size: number): void {
    if (this.#end + size > this.#capacity) this.#grow(size)
  }

  #grow(size: number): void {
    this.#capacity = 2 * this.#capacity + size
    const bytes = Buffer.allocUnsafeSlow(this.#capacity)
    this.#bytes.copy(bytes, 0, 0, this.#end)
    release(this.#bytes)
    this.#bytes = bytes
  }
}

const VIEW_TYPES: ReadonlyMap<unknown, number> = new Map(TYPED_ARRAYS.map(({ name }, type) => [name, type]))

/**
 * The lists of object keys that one message has defined, numbered from 0. The tables hold each id plus one, so that zero
 * is empty.
 */
class KeySets {
  #sets: (KeySet & { readonly bucket: number; readonly next: number })[] = []
  readonly #buckets = new Uint16Array(BUCKETS)
  /** Guesses by a cheaper hash, which spare most searches. They may be stale. */
  readonly #recent = new Uint16Array(RECENT_SLOTS)

  /** Returns the id of a known key set. Adds any other, and returns the bitwise complement of its id. */
  intern(keys: readonly string[]): number {
    const sets = this.#sets
    const slot = keys.length === 0 ? 0 : (4 * keys.length + keys[0]!.length) & (RECENT_SLOTS - 1)
    let entry = this.#recent[slot]!
    if (entry > 0 && entry <= sets.length && isSameKeys(sets[entry - 1]!.keys, keys)) return entry - 1
    const bucket = hashKeys(keys) & (BUCKETS - 1)
    entry = this.#buckets[bucket]!
    for (let i = 0; entry > 0 && i < MAX_COMPARISONS; i++) {
      const set = sets[entry - 1]!
      if (isSameKeys(set.keys, keys)) {
        this.#recent[slot] = entry
        return entry - 1
      }
      entry = set.next
    }
    if (sets.length === RECORD_IDS) this.clear()
    entry = this.#sets.push({ keys, uses: 0, walk: undefined, bucket, next: this.#buckets[bucket]! })
    this.#buckets[bucket] = entry
    return ~(entry - 1)
  }

  get(id: number): KeySet {
    return this.#sets[id]!
  }

  clear(): void {
    if (this.#sets.length === 0) return
    for (const { bucket } of this.#sets) this.#buckets[bucket] = 0
    this.#sets = []
  }
}

/** Reads only the ends of the keys, where numbered ones differ. */
function hashKeys(keys: readonly string[]): number {
  let hash = 0
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i]!
    for (let at = Math.max(0, key.length - (i === 0 ? 3 : 1)); at < key.length; at++)
      hash = (Math.imul(hash, 31) + key.charCodeAt(at)) & 0x3fffffff
  }
  return Math.imul(hash, 0x9e3779b1) >>> 16
}

function isSameKeys(some: readonly string[], others: readonly string[]): boolean {
  if (some.length !== others.length) return false
  for (let i = 0; i < some.length; i++) if (some[i] !== others[i]) return false
  return true
}
