import { noteBuffer } from '../../node/system/early-gc.ts'
import { decode } from '../codec/codec.ts'
import { HeapMeter } from '../codec/heap-budget.ts'
import { bytesHead } from '../wire/bytes-frame.ts'
import { ITEM } from '../wire/protocol.ts'

/** How far into a frame its trailing bytes may begin. */
const MAX_PREFIX_BYTES = 256
/** Heap bytes of the values before them, which are decoded early. */
const MAX_PREFIX_HEAP_BYTES = 4 * 1024
/** The msgpack markers of null, and of the tag that starts a record, a set, an error or a graph. */
const NULL = 0xc0
const TAG = 0xd4
/** Header sizes of a large Buffer and a large Uint8Array, by their marker. */
const BIN_32 = 0xc6
const HEADER_SIZES: Readonly<Record<number, number>> = { [BIN_32]: 5, 0xc9: 7 }

/** Decodes a frame of nested arrays that ends in bytes, leaving those bytes to be filled in. */
export function withTrailingBytes(first: Uint8Array, total: number): { frame: unknown; bytes: Uint8Array } | undefined {
  for (let at = 0; at < MAX_PREFIX_BYTES && first[at] !== TAG; at++) {
    const headerSize = HEADER_SIZES[first[at]!]
    if (headerSize === undefined) continue
    const isBuffer = first[at] === BIN_32
    const size = total - at - headerSize
    const header = bytesHead(ITEM, size, isBuffer).subarray(-headerSize)
    if (Buffer.compare(header, first.subarray(at, at + headerSize)) !== 0) continue
    let frame: unknown
    try {
      frame = decode(Uint8Array.of(...first.subarray(0, at), NULL), false, new HeapMeter(MAX_PREFIX_HEAP_BYTES))
    } catch {
      // The match was inside another value, or the values before it are large.
      return undefined
    }
    let list: unknown[] = [frame]
    // Bounded, because a malformed frame may decode to a cycle.
    for (let depth = 0; depth < at && Array.isArray(list.at(-1)); depth++) list = list.at(-1) as unknown[]
    if (list.at(-1) !== null || !Array.isArray(frame)) return undefined
    noteBuffer(size)
    const bytes = isBuffer ? Buffer.alloc(size) : new Uint8Array(size)
    list[list.length - 1] = bytes
    return { frame, bytes }
  }
  return undefined
}
