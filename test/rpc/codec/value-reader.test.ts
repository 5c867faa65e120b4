import assert from 'node:assert/strict'
import { Packr } from 'msgpackr'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ProtocolError } from '../../../node/errors/errors.ts'
import { copyValue, decode, encode } from '../../../rpc/codec/codec.ts'
import { TYPED_ARRAYS } from '../../../rpc/codec/encode-graph.ts'
import { MAX_COMPILED_SHAPES, MAX_SHAPE_CACHE_BYTES } from '../../../rpc/codec/record-shape.ts'
import { randomSource } from '../fixtures/random.ts'

const list = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i))
const random = randomSource(4)
/** Enough objects for their key set to be compiled. */
const MANY = 600

/** Empties the cache of key sets, and collects the code that is compiled from now on. */
function watchCompiler(isAllowed = true): string[] {
  decode(encode(list(MAX_SHAPE_CACHE_BYTES / 16, (i) => ({ [String(i).padEnd(31, '-')]: 0 }))))
  const sources: string[] = []
  const construct = (Original: FunctionConstructor, args: string[]): object => {
    sources.push(args.join())
    if (!isAllowed) throw new EvalError('code generation is forbidden')
    return new Original(...args)
  }
  vi.stubGlobal('Function', new Proxy(Function, { construct }))
  onTestFinished(() => void vi.unstubAllGlobals())
  return sources
}

test.each<[string, unknown[]]>([
  ['numbers', list(54, (bits) => [2 ** bits, 2 ** bits - 1, -(2 ** bits), -(2 ** bits) - 1, bits + 0.5])],
  ['bigints', list(200, (bits) => [2n ** BigInt(bits), -(2n ** BigInt(bits))])],
  [
    'strings',
    list(70, (size) => ['', '\0', 'é', '\u07FF', '€', '🎭'].map((last) => 'abc'.repeat(30).slice(0, size) + last)),
  ],
  ['dates', [0, 1, 1_999, -1, 2 ** 32 * 1_000 + 1, 2 ** 34 * 1_000, 8.64e15].map((ms) => new Date(ms))],
  [
    'views',
    [
      new ArrayBuffer(3),
      new DataView(new ArrayBuffer(2)),
      ...TYPED_ARRAYS.filter((View) => View !== Uint8Array).map((View) => new View(3)),
    ],
  ],
  ['key sets', [list(300, (i) => Object.fromEntries(list(i % 70, (n) => [`é${'k'.repeat(i % 35)}${n}`, n])))]],
  ['long arrays', [16_000, 16_001, 32_000].map((length) => list(length, (i) => (i % 100 === 0 ? [i] : i)))],
  ['random values', list(300, () => random.value(3))],
])('%s that msgpackr wrote are read exactly', (_, values) => {
  const packr = new Packr({ moreTypes: true })
  expect(() =>
    assert.deepStrictEqual(
      values.map((value) => decode(packr.pack(value))),
      values,
    ),
  ).not.toThrow()
})

test('invalid UTF-8 is replaced as Node does it', () => {
  for (let i = 0; i < 2_000; i++) {
    const text = Buffer.from(random.bytes(random.int(5)))
    expect(decode(Uint8Array.of(0x92, 0xa0 + text.length, ...text, 0x90))).toEqual([text.toString(), []])
  }
})

test.each([true, false])('keys stay data and keep their order, with code generation %s', (isAllowed) => {
  const sources = watchCompiler(isAllowed)
  const value = list(MANY, (i) => ({ 'quoted"}\n': i, prototype: null, 7: [i], '': 'empty', length: 1 }))
  expect(JSON.stringify(copyValue(value, 'value'))).toBe(JSON.stringify(value))
  expect(sources).toEqual([expect.not.stringContaining('quoted')])
})

test('a record with the key __proto__ keeps its prototype', () => {
  const objects = decode(encode(list(MANY, (): unknown => JSON.parse('{"__proto__":{"admin":true}}')))) as object[]
  expect(objects.filter((object) => Object.getPrototypeOf(object) !== Object.prototype)).toEqual([])
})

test('key sets with the same hash stay apart', () => {
  // These two collide in `hashBytes`.
  const value = [{ dfnyri: 1 }, { wmzxlu: 2 }]
  expect(list(2, () => copyValue(value, 'value'))).toEqual([value, value])
})

test('objects that share no key are plain objects, whether or not their keys are remembered', () => {
  const value = list(1_000, (i) => ({ [`only${i}`]: i, [`nested${i}`]: {} }))
  expect(() => assert.deepStrictEqual(copyValue(copyValue(value, 'value'), 'copy'), value)).not.toThrow()
})

test('the number of compiled key sets is bounded', () => {
  const sources = watchCompiler()
  for (let i = 0; i < MAX_COMPILED_SHAPES + 5; i++) decode(encode(list(MANY, () => ({ [`k${i}`]: i }))))
  expect(sources.length).toBe(MAX_COMPILED_SHAPES)
})

test.each([
  ['the reserved token', [0xc1]],
  ['keys that are no list', [0xd4, 0x72, 0x40, 1]],
  ['a key that is no string', [0xd4, 0x72, 0x40, 0x91, 0x90, 1]],
  ['an unknown two-byte id', [0x92, 0xd5, 0x72, 0x60, 0, 0x90, 0x60, 1]],
  ['a set that is no list', [0xd4, 0x73, 0, 1]],
  ['an empty bigint', [0xc7, 0, 0x42]],
  ['a typed array of an unknown type', [0xd4, 0x74, 15]],
  ['a typed array with half an item', [0xd5, 0x74, 3, 0]],
  ['an unknown extension', [0xd4, 0x01, 0, 0x90]],
])('a message with %s is refused', (_, bytes) => {
  expect(() => decode(Uint8Array.from(bytes))).toThrow(ProtocolError)
})

test.each([
  ['d7ff ee6b27fc 6b36ec7f', '2026-12-31T23:59:59.999Z'],
  ['c70cff 3b9ac9ff 0000003afff4417f', '9999-12-31T23:59:59.999Z'],
  ['c70cff 3b9ac9ff ffffffffffffffff', '1969-12-31T23:59:59.999Z'],
  ['c70cff 00000001 ffffffff7c558180', '1900-01-01T00:00:00.000Z'],
])('the timestamp %s is cut to the millisecond before it', (hex, time) => {
  expect(decode(Buffer.from(hex.replaceAll(' ', ''), 'hex'))).toEqual(new Date(time))
})

test.each([
  ['a timestamp of two bytes', 'd5ff 0000'],
  ['a timestamp of one byte that is no invalid Date', 'd4ff 00'],
  ['a timestamp with a whole second of nanoseconds', 'c70cff 3b9aca00 0000000000000000'],
  ['a timestamp beyond the last Date', 'c70cff 00000000 000007dba8218001'],
  ['undefined with content', 'd400 01'],
  ['the tag of a set with content', 'd473 01 90'],
])('%s is refused', (_title, hex) => {
  expect(() => decode(Buffer.from(hex.replaceAll(' ', ''), 'hex'))).toThrow(ProtocolError)
})

test('short texts are read exactly at every offset of a long message', () => {
  const letter = (): string => String.fromCharCode(random.int(random.chance(0.98) ? 128 : 3_000))
  const texts = list(20_000, () => list(random.int(random.chance(0.95) ? 15 : 100), letter).join(''))
  expect(decode(encode(texts))).toEqual(texts)
})
