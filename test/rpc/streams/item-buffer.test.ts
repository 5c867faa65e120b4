import { deepStrictEqual } from 'node:assert'
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { transferable } from '../../../rpc/codec/transferable.ts'
import { ItemBuffer } from '../../../rpc/streams/item-buffer.ts'
import { encodeItem } from '../../../rpc/streams/item-sender.ts'
import { PIECE_BYTES } from '../../../rpc/wire/protocol.ts'

const bytes = randomBytes(200_000)

function rejoin(value: unknown): unknown {
  const body = encodeItem(transferable(value, 'item'), 'an item')
  const piece = (at: number): Uint8Array => new Uint8Array(body.subarray(at, at + PIECE_BYTES))
  const buffer = new ItemBuffer(body.byteLength, [piece(0)])
  for (let at = PIECE_BYTES; at < body.byteLength; at += PIECE_BYTES) buffer.add(piece(at))
  return buffer.finish()
}

/** Its content starts with what looks like the header of trailing bytes, counting the null that follows it. */
const lookalike = Buffer.alloc(200_000, 0xc6)
lookalike.writeUInt32BE(lookalike.length - 4, 1)

test.each<[string, unknown]>([
  ['a Buffer', bytes],
  ['a Uint8Array', new Uint8Array(bytes)],
  ['another typed array', new Int8Array(bytes)],
  ['bytes after other values', ['name', 0xc6, null, [1, bytes]]],
  ['bytes before a null', [bytes, null]],
  ['the same bytes twice', [bytes, bytes]],
  ['bytes in an object', [null, { bytes }]],
  ['bytes in a Map', [null, new Map([[1, bytes]])]],
  ['bytes that look like a header', [lookalike, null]],
])('an item of %s is the same after its pieces are joined', (_, value) => {
  expect(() => deepStrictEqual(rejoin(value), value)).not.toThrow()
})

test('trailing bytes have a buffer of their own', () => {
  const [, received] = rejoin(['name', bytes]) as [string, Buffer]
  expect([received.byteOffset, received.buffer.byteLength]).toEqual([0, bytes.length])
})
