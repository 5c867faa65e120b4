import { Packr } from 'msgpackr'
import { expect, test } from 'vitest'
import { answerRequest } from '../../../cli/nng/answer-request.ts'
import { decodeRequest, encodeAs } from '../../../cli/nng/formats.ts'
import { HeapMeter } from '../../../rpc/codec/heap-budget.ts'
import { TOO_LARGE } from '../../rpc/fixtures/heap-cap.ts'

const read = (bytes: Buffer, room = 2 ** 24): unknown => decodeRequest(bytes, new HeapMeter(room))
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

const AWKWARD = [
  ['\ufeff', `\ufeff${'long '.repeat(30)}`, '\0', '\ufffd', '☕'.repeat(30_000)],
  [0, -0, 63, 64, 127, 128, -33, 2 ** 31, -(2 ** 31) - 1, 2 ** 53 - 1, 0.1],
  { constructor: 2, toJSON: 1, hasOwnProperty: 3, '': 4 },
  JSON.parse('{"__proto__":{"a":1}}') as unknown,
  [{}, [], null, true, false],
]

test.each(['json', 'msgpack'] as const)('%s keeps strings, keys and numbers exact', (format) => {
  const value = read(encodeAs(format, AWKWARD)) as object[]
  expect(JSON.stringify(value)).toBe(JSON.stringify(AWKWARD))
  expect(value[1]).toEqual(AWKWARD[1])
})

test('msgpack keeps bytes, dates and 64-bit integers as another implementation writes and reads them', () => {
  const value = [Buffer.of(1, 2), new Date(1_500), new Date(-1), 2n ** 64n - 1n, -(2n ** 63n), NaN, 100, { a: 'é' }]
  const packr = new Packr({ useRecords: false })
  expect(read(packr.pack(value))).toEqual(value)
  expect(packr.unpack(encodeAs('msgpack', value))).toEqual(value)
})

test("msgpack cuts a timestamp to milliseconds, and reads JavaScript's undefined", () => {
  expect(read(hex('92 d7ff ee6b27fc 6b36ec7f d40000'))).toEqual([new Date('2026-12-31T23:59:59.999Z'), undefined])
})

test.each([
  ['91 a1ff', 'not UTF-8'],
  ['82 01 c0 a131 c0', "the key '1' twice"],
  ['81 90 c0', "a map's key"],
  ['91 d40500', 'extension 5'],
  ['91 d40001', 'extension 0'],
  ['91 d5000000', 'extension 0'],
  ['91 d5426869', 'extension 66'],
  ['91 d5740107', 'extension 116'],
  ['91 d4fe00', 'extension -2'],
  ['91 d4ffff', 'a timestamp has 1 bytes'],
  ['91 d7ff ee6b2800 00000000', '1000000000 nanoseconds'],
  ['91 c70cff 00000000 7fffffffffffffff', 'no Date holds'],
  ['dd 00ffffff', 'ends inside'],
])('the msgpack %s is refused, because it would not arrive as sent', (bytes, why) => {
  expect(() => read(hex(bytes))).toThrow(why)
})

test.each(['json', 'msgpack'] as const)('a request in %s needs its right first, and then room', async (format) => {
  const request = encodeAs(format, { args: [Array.from({ length: 5_000 }, () => ({}))], actor: 'a', function: 'a#b' })
  expect(() => read(request, 100_000)).toThrow(expect.objectContaining(TOO_LARGE))
  // Decoding the arguments would report this byte.
  request[format === 'json' ? request.indexOf(',') : 100] = 0xc1
  expect(read(await answerRequest(request, ['call a#c'], 1_000))).toMatchObject({ error: { code: 'NOT_GRANTED' } })
  expect(read(await answerRequest(request, ['call a#b'], 1_000))).toMatchObject({ error: { code: 'INVALID_ARGUMENT' } })
})

test.each(['json', 'msgpack'] as const)('a value whose shared parts would fill the heap as %s is refused', (format) => {
  let value: unknown = '\0'.repeat(2 ** 24)
  for (let round = 0; round < 5; round++) {
    for (let doubling = 0; doubling < 12; doubling++) value = [value, value]
    expect(() => encodeAs(format, value)).toThrow(expect.objectContaining(TOO_LARGE))
  }
})
