import { expect, test, vi } from 'vitest'
import * as v from '../../../node/input/shapes.ts'

const read = <T>(shape: v.Shape<T>, value: unknown): T => v.read(shape, value, (why) => new Error(why))

const point = v.tuple({ x: v.count, label: v.optional(v.text(1, 4)) })
const figure = v.variant('type', [
  v.object({ type: v.oneOf('dot', 'pin'), at: point }),
  v.object({ type: v.oneOf('line'), points: v.list(point, 3, 2) }),
])

test('objects and tuples may have fields from newer builds, which are left out', () => {
  expect(read(figure, { type: 'pin', at: [1, 'a', 'later'], later: true })).toStrictEqual({
    type: 'pin',
    at: { x: 1, label: 'a' },
  })
})

test.each<[unknown, string]>([
  [null, 'it is null, not an object or a list'],
  [{ type: 'constructor' }, "it has the unknown type 'constructor'"],
  [{ type: 'dot' }, 'at is missing'],
  [{ type: 'dot', at: [-1] }, 'at.x is -1, not a non-negative integer'],
  [{ type: 'line', points: [[1]] }, 'points has 1 entries, not 2 to 3'],
  [{ type: 'line', points: [[1], [2, 'large']] }, 'points[1].label has 5 characters, not 1 to 4'],
])('a refusal names the field and the reason: %j', (value, why) => {
  expect(() => read(figure, value)).toThrow(new Error(why))
  expect(v.tryRead(figure, value)).toBeUndefined()
  expect(v.fits(figure, value)).toBe(false)
})

test('an exact tuple refuses more fields and fewer', () => {
  const pair = v.exactTuple({ name: v.string, value: v.unchecked() })
  expect([['a'], ['a', 1], ['a', 1, 2]].map((value) => v.fits(pair, value))).toEqual([false, true, false])
})

test('a variant of tuples finds its tag by position, and does not take a string for a number', () => {
  const frame = v.variant('type', [v.tuple({ id: v.count, type: v.oneOf(1) })])
  expect(read(frame, [7, 1])).toEqual({ id: 7, type: 1 })
  expect(v.fits(frame, [7, '1'])).toBe(false)
})

test('a lenient field of another shape reads as undefined', () => {
  const shape = v.object({ size: v.lenient(v.count) })
  expect([{}, { size: 'large' }, { size: 2 }].map((value) => read(shape, value).size)).toEqual([
    undefined,
    undefined,
    2,
  ])
})

test('a list is refused by its length before any entry is visited, and else at its first bad entry', () => {
  const isEntry = vi.fn(() => false)
  const shape = v.list(v.matching('an entry', isEntry), 3)
  expect(() => read(shape, [1, 2, 3, 4])).toThrow('it has 4 entries')
  expect(isEntry).not.toHaveBeenCalled()
  expect(() => read(shape, [1, 2, 3])).toThrow('[0] is 1')
  expect(isEntry).toHaveBeenCalledOnce()
})

test('a huge value is refused at once, with a short message', () => {
  // Turning this into decimal digits takes several seconds.
  const bigint = 1n << 32_000_000n
  const shapes = [v.count, v.string, v.oneOf('a'), v.bytes(1), v.list(v.count), v.object({}), point, figure]
  const before = process.threadCpuUsage()
  for (const shape of shapes) expect(() => read<unknown>(shape, bigint)).toThrow('it is bigint')
  expect(() => read(figure, { type: bigint })).toThrow('unknown type bigint')
  expect(process.threadCpuUsage(before).user / 1_000).toBeLessThan(1_000)
  expect(() => read(v.count, 'x'.repeat(1_000_000))).toThrow(/^.{1,120}$/)
})

test('copied bytes keep no part of the receive buffer alive', () => {
  expect(read(v.copiedBytes(2), new Uint8Array(100).subarray(0, 2)).buffer.byteLength).toBe(2)
})
