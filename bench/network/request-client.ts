// Gives all workloads to a system that has only requests and replies of bytes.
import { decode, encode } from '../floors/codec.ts'
import { PIECE_BYTES } from '../subject.ts'
import { type Client, reply } from './workloads.ts'

/** The bytes of a stream that are asked for and have not arrived. It equals the window of grpc-js. */
const WINDOW_BYTES = 16 * 1024 * 1024
/** A larger value is asked for in parts, because a message of hyperswarm has under 16 MiB. */
const PART_BYTES = 1_000_000
const PIECE = Buffer.alloc(PIECE_BYTES)

/** The parts of the large value that have not been asked for yet. */
let unsent: Uint8Array = new Uint8Array()

/** The server's answer. Bytes are sent without an encoding. */
export function answer(request: Uint8Array): Uint8Array {
  const value = decode(request)
  if (value === PIECE_BYTES) return PIECE
  return typeof value === 'number' ? nextPart(value) : encode(value)
}

/** The first request builds the whole value, as the other servers do. */
function nextPart(length: number): Uint8Array {
  if (unsent.length === 0) unsent = reply(length) as Uint8Array
  const part = unsent.subarray(0, PART_BYTES)
  // An empty view would keep the value in memory.
  unsent = unsent.length > PART_BYTES ? unsent.subarray(PART_BYTES) : new Uint8Array()
  return part
}

export function requestClient(request: (bytes: Uint8Array) => Promise<Uint8Array>): Client {
  const fetchBytes = async (length: number): Promise<Uint8Array> => {
    const parts = Array.from({ length: length / PART_BYTES }, () => request(encode(length)))
    return Buffer.concat(await Promise.all(parts))
  }
  return {
    echo: (value) => (typeof value === 'number' ? fetchBytes(value) : request(encode(value)).then(decode)),
    async pull(_kind, take) {
      let isWanted = true
      const loop = async (): Promise<void> => {
        while (isWanted) {
          await request(encode(PIECE_BYTES))
          isWanted &&= take()
        }
      }
      await Promise.all(Array.from({ length: WINDOW_BYTES / PIECE_BYTES }, loop))
    },
  }
}
