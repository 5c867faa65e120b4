import { ProtocolError } from '../../node/errors/errors.ts'
import { EXTENSION, FIRST_RECORD } from './msgpack.ts'

/** Extensions of one byte that are followed by their content. */
const TAGS: ReadonlySet<number> = new Set([EXTENSION.error, EXTENSION.graph, EXTENSION.set, EXTENSION.regExp])
/** Payload bytes of the tokens from 0xca to 0xd3. */
const NUMBER_BYTES = [4, 8, 1, 2, 4, 8, 1, 2, 4, 8]
/** In place of a key count: this byte starts a two-byte id. */
const WIDE = -1

/**
 * Returns the offset after a msgpack value, without building it.
 *
 * @param hasRecords false for plain msgpack, which lacks msgpackr's records and tags
 * @throws RangeError if the bytes end inside the value
 */
export function skipValue(bytes: Buffer, start: number, hasRecords = true): number {
  /** The number of keys, by the id of their set. */
  const keyCounts = new Map<number, number>()
  let at = start
  let pending = 1
  const uint = (size: number): number => {
    at += size
    return bytes.readUIntBE(at - size, size)
  }
  const skip = (size: number): void => {
    at += size
  }
  const expect = (count: number): void => {
    pending += count
  }

  const skipRecord = (id: number): void => {
    const count = keyCounts.get(id) ?? 0
    expect(count === WIDE ? (keyCounts.get(id * 0x100 + uint(1)) ?? 0) : count)
  }
  const defineRecord = (isWide: boolean): void => {
    const id = FIRST_RECORD + (uint(1) % FIRST_RECORD)
    const wholeId = isWide ? id * 0x100 + uint(1) : id
    const head = uint(1)
    const count = head === 0xdc ? uint(2) : head === 0xdd ? uint(4) : head & 0x0f
    keyCounts.set(id, WIDE).set(wholeId, count)
    // The keys, and then the first object's values.
    expect(2 * count)
  }
  const skipExtension = (size: number): void => {
    const type = uint(1)
    if (hasRecords && type === EXTENSION.record && (size === 1 || size === 2)) return defineRecord(size === 2)
    skip(size)
    if (hasRecords && size === 1 && TAGS.has(type)) expect(1)
  }

  for (; pending > 0; pending--) {
    const token = uint(1)
    if (token < FIRST_RECORD || token >= 0xe0) continue
    if (token < 0x80) skipRecord(token)
    else if (token < 0x90) expect(2 * (token - 0x80))
    else if (token < 0xa0) expect(token - 0x90)
    else if (token < 0xc0) skip(token - 0xa0)
    else if (token >= 0xde) expect(2 * uint(2 << (token - 0xde)))
    else if (token >= 0xdc) expect(uint(2 << (token - 0xdc)))
    else if (token >= 0xd9) skip(uint(1 << (token - 0xd9)))
    else if (token >= 0xd4) skipExtension(1 << (token - 0xd4))
    else if (token >= 0xca) skip(NUMBER_BYTES[token - 0xca]!)
    else if (token >= 0xc7) skipExtension(uint(1 << (token - 0xc7)))
    else if (token >= 0xc4) skip(uint(1 << (token - 0xc4)))
  }
  if (at > bytes.length) throw new RangeError('the message ends inside a value')
  return at
}

/**
 * Returns the offset of each item of a list with a 16-bit length, and then its end. The items must have been encoded one
 * by one, as in a topic's batch.
 *
 * @throws ProtocolError if the bytes are not such a list
 */
export function splitList(list: Uint8Array): Uint32Array {
  try {
    const bytes = Buffer.from(list.buffer, list.byteOffset, list.byteLength)
    const starts = new Uint32Array(bytes.readUInt16BE(1) + 1)
    starts[0] = 3
    for (let i = 1; i < starts.length; i++) starts[i] = skipValue(bytes, starts[i - 1]!)
    if (bytes[0] !== 0xdc || starts.at(-1) !== bytes.length) throw new RangeError('the list has another length')
    return starts
  } catch (cause) {
    throw new ProtocolError('a list of messages does not decode as msgpack', { cause })
  }
}
