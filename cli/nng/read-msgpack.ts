import { isUtf8 } from 'node:buffer'
import { COST, type HeapMeter } from '../../rpc/codec/heap-budget.ts'
import { EXTENSION } from '../../rpc/codec/msgpack.ts'
import { readText, textCost } from '../../rpc/codec/read-text.ts'
import { readTimestamp } from '../../rpc/codec/read-timestamp.ts'
import { indexCost } from '../../rpc/codec/record-shape.ts'
import { setOwn } from '../../rpc/codec/set-own.ts'
import { skipValue } from '../../rpc/codec/skip-value.ts'
import { MAX_TREE_DEPTH } from '../../rpc/codec/transferable.ts'
import { showGiven } from '../../node/input/read-options.ts'

/**
 * Reads standard msgpack, with maps as objects. Unlike msgpackr, it keeps every string and key as sent.
 *
 * @param skipped a key of the outermost map, whose value is left out
 * @throws LimitExceeded from the meter, or another error if the bytes are malformed
 */
export function readMsgpack(bytes: Buffer, meter: HeapMeter, skipped?: string): unknown {
  const reader = new MsgpackReader(bytes, meter, skipped)
  const value = reader.value(0)
  if (reader.at !== bytes.length) throw new Error('more bytes follow the value')
  return value
}

class MsgpackReader {
  at = 0
  readonly #bytes: Buffer
  readonly #meter: HeapMeter
  readonly #skipped: string | undefined

  constructor(bytes: Buffer, meter: HeapMeter, skipped: string | undefined) {
    this.#bytes = bytes
    this.#meter = meter
    this.#skipped = skipped
  }

  value(depth: number): unknown {
    if (depth === MAX_TREE_DEPTH - 1) this.#meter.noteGraph()
    const token = this.#uint(1)
    if (token < 0x80) return token
    if (token < 0x90) return this.#map(token - 0x80, depth)
    if (token < 0xa0) return this.#array(token - 0x90, depth)
    if (token < 0xc0) return this.#text(token - 0xa0)
    if (token >= 0xe0) return token - 0x100
    if (token >= 0xde) return this.#map(this.#uint(2 << (token - 0xde)), depth)
    if (token >= 0xdc) return this.#array(this.#uint(2 << (token - 0xdc)), depth)
    if (token >= 0xd9) return this.#text(this.#uint(1 << (token - 0xd9)))
    if (token >= 0xd4) return this.#extension(1 << (token - 0xd4))
    if (token >= 0xca) return this.#number(token)
    if (token >= 0xc7) return this.#extension(this.#uint(1 << (token - 0xc7)))
    if (token === 0xc1) throw new Error('the byte c1 is reserved')
    if (token < 0xc4) return token === 0xc0 ? null : token === 0xc3
    this.#meter.spend(COST.buffer)
    return this.#bytes.subarray(this.#skip(this.#uint(1 << (token - 0xc4))), this.at)
  }

  #number(token: number): number | bigint {
    const bytes = this.#bytes
    if (token >= 0xcc && token <= 0xce) return this.#uint(1 << (token - 0xcc))
    if (token >= 0xd0 && token <= 0xd2) return bytes.readIntBE(this.#skip(1 << (token - 0xd0)), 1 << (token - 0xd0))
    this.#meter.spend(COST.number)
    if (token === 0xca) return bytes.readFloatBE(this.#skip(4))
    if (token === 0xcb) return bytes.readDoubleBE(this.#skip(8))
    const integer = token === 0xcf ? bytes.readBigUInt64BE(this.#skip(8)) : bytes.readBigInt64BE(this.#skip(8))
    return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer
  }

  #text(size: number): string {
    const start = this.#skip(size)
    this.#meter.spend(textCost(this.#bytes, start, size))
    const text = readText(this.#bytes, start, size)
    if (text.includes('\ufffd') && !isUtf8(this.#bytes.subarray(start, this.at)))
      throw new Error('a string is not UTF-8: send bytes as bin')
    return text
  }

  #array(length: number, depth: number): unknown[] {
    this.#expect(length)
    this.#meter.spend(COST.array + COST.slot * length)
    // oxlint-disable-next-line unicorn/no-new-array -- `Array.from` is much slower
    const items = new Array<unknown>(length)
    for (let i = 0; i < length; i++) items[i] = this.value(depth + 1)
    return items
  }

  #map(size: number, depth: number): object {
    this.#expect(2 * size)
    this.#meter.spend(COST.object + COST.slot * size)
    const object = {}
    const keys: string[] = []
    for (let i = 0; i < size; i++) {
      const key = this.#key(depth)
      if (Object.hasOwn(object, key)) throw new Error(`a map has the key ${showGiven(key)} twice`)
      keys.push(key)
      if (key === '__proto__') this.#meter.noteGraph()
      if (depth === 0 && key === this.#skipped) this.at = skipValue(this.#bytes, this.at, false)
      else setOwn(object, key, this.value(depth + 1))
    }
    this.#meter.spend(indexCost(keys))
    return object
  }

  #key(depth: number): string {
    const key = this.value(depth + 1)
    if (typeof key === 'string') return key
    if (typeof key === 'object' && key !== null) throw new Error("a map's key is not a string, number, boolean or nil")
    this.#meter.spend(COST.text)
    return String(key as number | bigint | boolean | null)
  }

  /** The standard defines only timestamps. Each application gives the other types its own meaning. */
  #extension(size: number): Date | undefined {
    const bytes = this.#bytes
    const type = this.#uint(1)
    const start = this.#skip(size)
    // JavaScript's libraries write `undefined` like this by default.
    if (type === EXTENSION.undefined && size === 1 && bytes[start] === 0) return undefined
    if (type !== EXTENSION.date)
      throw new Error(`the extension ${bytes.readInt8(start - 1)} is unknown: send plain values, bin or timestamps`)
    this.#meter.spend(COST.date)
    return readTimestamp(new DataView(bytes.buffer, bytes.byteOffset + start, size), 0, size)
  }

  #uint(size: number): number {
    return this.#bytes.readUIntBE(this.#skip(size), size)
  }

  /** Returns the offset of the skipped bytes. */
  #skip(size: number): number {
    this.#expect(size)
    const offset = this.at
    this.at += size
    return offset
  }

  #expect(size: number): void {
    if (size > this.#bytes.length - this.at) throw new Error('it ends inside a value')
  }
}
