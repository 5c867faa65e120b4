import assert from 'node:assert/strict'
import { Packr } from 'msgpackr'
import { expect, test } from 'vitest'
import { copyValue, decode, encode, MAX_SHARED_BYTES } from '../../../rpc/codec/codec.ts'
import { Encoded } from '../../../rpc/codec/value-writer.ts'
import { MAX_LANE_BYTES, MAX_PIECE_BYTES } from '../../../rpc/wire/protocol.ts'
import { meshInProcess } from '../../support/mesh-in-process.ts'
import { randomSource } from '../fixtures/random.ts'
import { echo, stage } from '../fixtures/stage.ts'

const list = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i))
const SIZES = [0, 1, 15, 16, 31, 32, 63, 64, 127, 128, 129, 254, 255, 256, 65_534, 65_535, 65_536]
const random = randomSource(3)

test.each<[string, unknown[]]>([
  ['numbers', [...SIZES, 2 ** 15, 2 ** 31, 2 ** 32, 0.5].flatMap((n) => [n, n - 1, -n - 1, 1 - n])],
  ['strings', SIZES.flatMap((size) => ['a', 'é', '\u07FF', '\u0800', '🎭'].map((one) => one.repeat(size)))],
  ['bytes', SIZES.flatMap((size) => [Buffer.alloc(size, 1), new Int8Array(size), new ArrayBuffer(size)])],
  [
    'collections',
    [15, 16, 65_536].map((size) => list(size, (i) => i)).flatMap((all) => [all, new Set(all), new Map(all.entries())]),
  ],
  ['dates', [0, 1, 999, 1_000, -1, 2 ** 32 * 1_000 - 1, Number.NaN].map((ms) => new Date(ms))],
  ['distant dates', [-1_001, -8.64e15, 2 ** 34 * 1_000 + 7, 8.64e15].map((ms) => new Date(ms))],
  ['bigints', list(2_200, (bits) => 2n ** BigInt(bits)).flatMap((n) => [n, n - 1n, -n, -n - 1n])],
  ['patterns', [/a/, /é{2}/giu]],
  ['random values', list(300, () => random.value(2))],
])('%s have the bytes that msgpackr writes', (_, values) => {
  const packr = new Packr({ moreTypes: true })
  expect(values.filter((value) => !packr.pack(value).equals(encode(value)))).toEqual([])
})

// Stored ids are hashes of encoded values, so we cannot follow msgpackr to the shorter form.
test('a date after 2106 keeps its 96 bits, and msgpackr and we read each other', () => {
  const date = new Date(2 ** 32 * 1_000)
  const packr = new Packr({ moreTypes: true })
  expect(Buffer.from(encode(date)).toString('hex')).toBe('c70cff000000000000000100000000')
  expect(packr.unpack(encode(date))).toEqual(date)
  expect(decode(packr.pack(date))).toEqual(date)
})

test('a bigint of a megabyte arrives exactly', () => {
  const value = [3n ** 5_000n, -(5n ** 5_000n)].map((n) => (n << 8_000_000n) + n)
  expect(copyValue(value, 'value').map((n, i) => n === value[i])).toEqual([true, true])
})

test.each([33, 65, 8_300])('objects with %d key sets keep their keys, nested and repeated', (count) => {
  const value = list(2 * count, (i) => ({ [`key${i % count}`]: { [`key${(i * 7) % count}`]: i } }))
  expect(JSON.stringify(copyValue(value, 'value'))).toBe(JSON.stringify(value))
})

test('key sets with the same hash stay apart', () => {
  const value = list(400, (i) => ({ [`${i % (i < 200 ? 5 : 100)} suffix`]: i }))
  expect(copyValue(value, 'value')).toEqual(value)
})

test('each of 500 key sets is written once', () => {
  const bytes = Buffer.from(encode(list(2_000, (i) => ({ [`column${i % 500}`]: 1 }))))
  expect(bytes.toString('latin1').match(/column/g)).toHaveLength(500)
})

test('an encoded value does not disturb the key sets around it', () => {
  const [outer, inner] = ['a', 'b'].map((name) => list(100, (i) => ({ [`${name}${i}`]: i })))
  expect(decode(encode([outer, new Encoded(encode(inner)), outer]))).toEqual([outer, inner, outer])
})

test('a long array keeps its extra properties and holes', () => {
  const named = Object.assign(list(1_000, String), { unit: 'ms' })
  const holey = Object.assign(list(1_000, String), { length: 1_001 })
  for (const value of [named, holey])
    expect(() => assert.deepStrictEqual(copyValue(value, 'value'), value)).not.toThrow()
})

test("an error's getter may encode another value", () => {
  const get = (): unknown => copyValue({ inner: 1 }, 'value')
  const error = Object.defineProperty(new Error('outer'), 'detail', { enumerable: true, get })
  expect(copyValue([{ a: 1 }, error, { a: 2 }], 'value')).toMatchObject([{ a: 1 }, { detail: { inner: 1 } }, { a: 2 }])
})

test('a call encodes a large value once, and carries every size around the limit of the lane', async () => {
  await using mesh = await meshInProcess([stage])
  const portal = mesh.actors[0]!.portalTo(mesh.actors[1]!)
  const readsFor = async (size: number): Promise<number> => {
    let reads = 0
    const error = Object.defineProperty(new Error('counted'), 'reads', { enumerable: true, get: () => ++reads })
    await portal.run(echo, [error, new Uint8Array(size)])
    return reads
  }
  for (const limit of [MAX_PIECE_BYTES, MAX_LANE_BYTES]) expect(await readsFor(2 * limit)).toBe(await readsFor(1))
  expect(MAX_SHARED_BYTES).toBe(MAX_PIECE_BYTES)
  const texts = [MAX_PIECE_BYTES, MAX_LANE_BYTES].flatMap((limit) =>
    list(12, (i) => String(i % 10).repeat(limit + 4 - 5 * i)),
  )
  const values = texts.flatMap((text) => [text, { text }])
  for (const value of values) expect(await portal.run(echo, value)).toEqual(value)
  expect(await Promise.all(values.map(async (value) => await portal.run(echo, value)))).toEqual(values)
})

test.each(['a', 'é', '☕', '🎭'])('a text of %s has the shortest header at every length', (letter) => {
  for (const bytes of [32, 256, 16_384, 65_536])
    for (const near of [bytes, bytes / Buffer.byteLength(letter)])
      for (let count = Math.floor(near) - 1; count <= near + 1; count++) {
        const text = letter.repeat(count)
        const size = Buffer.byteLength(text)
        expect(encode(text)).toHaveLength(size + (size < 32 ? 1 : size < 256 ? 2 : size < 65_536 ? 3 : 5))
        expect(copyValue([text, 1], 'value')).toEqual([text, 1])
      }
})
