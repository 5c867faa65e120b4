import { encode } from '../../rpc/codec/codec.ts'
import {
  MAX_HEAD_BYTES,
  roomForText,
  writeArrayHead,
  writeMapHead,
  writeNumber,
  writeSized,
  writeText,
} from '../../rpc/codec/write-primitives.ts'

/**
 * Writes plain data, Buffers, bigints and dates as standard msgpack. msgpackr would misread objects that have the key
 * `constructor` or `toJSON`, and lose the sign of zero.
 */
export function writeMsgpack(value: unknown): Buffer {
  const writer = new MsgpackWriter()
  writer.value(value)
  return writer.finish()
}

class MsgpackWriter {
  #bytes = Buffer.allocUnsafe(256)
  #end = 0

  /** Returns a copy, so that a kept reply takes no more memory than its length. */
  finish(): Buffer {
    const bytes = Buffer.allocUnsafeSlow(this.#end)
    this.#bytes.copy(bytes, 0, 0, this.#end)
    return bytes
  }

  value(value: unknown): void {
    this.#reserve(MAX_HEAD_BYTES)
    if (typeof value === 'string') this.#text(value)
    else if (typeof value === 'number') this.#number(value)
    else if (typeof value === 'bigint') this.#bigint(value)
    else if (typeof value === 'boolean') this.#bytes[this.#end++] = value ? 0xc3 : 0xc2
    else if (value === null || value === undefined) this.#bytes[this.#end++] = 0xc0
    else if (value instanceof Date) this.#copy(encode(value))
    else if (Buffer.isBuffer(value)) {
      this.#end = writeSized(this.#bytes, this.#end, 0xc4, value.length)
      this.#copy(value)
    } else if (Array.isArray(value)) {
      this.#end = writeArrayHead(this.#bytes, this.#end, value.length)
      for (const item of value) this.value(item)
    } else {
      const keys = Object.keys(value)
      this.#end = writeMapHead(this.#bytes, this.#end, keys.length)
      for (const key of keys) {
        this.#text(key)
        this.value((value as Record<string, unknown>)[key])
      }
    }
  }

  #text(text: string): void {
    this.#reserve(roomForText(text))
    this.#end = writeText(this.#bytes, this.#end, text)
  }

  #number(value: number): void {
    if (Number.isSafeInteger(value) && Math.abs(value) >= 2 ** 31) this.#bigint(BigInt(value))
    else if (value > 0 && (value & 0x7f) === value) this.#bytes[this.#end++] = value
    else this.#end = writeNumber(this.#bytes, this.#end, value)
  }

  #bigint(value: bigint): void {
    const isSigned = BigInt.asIntN(64, value) === value
    if (!isSigned && BigInt.asUintN(64, value) !== value) return this.#text(String(value))
    this.#bytes[this.#end++] = isSigned ? 0xd3 : 0xcf
    this.#end = this.#bytes.writeBigUInt64BE(BigInt.asUintN(64, value), this.#end)
  }

  #copy(content: Uint8Array): void {
    this.#reserve(content.length)
    this.#bytes.set(content, this.#end)
    this.#end += content.length
  }

  #reserve(size: number): void {
    if (this.#end + size <= this.#bytes.length) return
    const bytes = Buffer.allocUnsafe(2 * this.#bytes.length + size)
    this.#bytes.copy(bytes, 0, 0, this.#end)
    this.#bytes = bytes
  }
}
