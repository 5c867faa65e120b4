import { expect, test } from 'vitest'
import { Ring } from '../../../node/async/ring.ts'

const sizeOf = (text: string): number => text.length

test('a ring keeps its latest items in order, and counts those that it drops', () => {
  const ring = new Ring<number>({ maxItems: 3 })
  for (let i = 0; i < 20; i++) {
    expect(ring.push(i)).toBe(i < 3 ? 0 : 1)
    expect(ring.toArray()).toEqual([i - 2, i - 1, i].filter((item) => item >= 0))
  }
})

test('a ring never exceeds its size, even for a single item', () => {
  const ring = new Ring({ maxSize: 5, sizeOf })
  expect(['a', 'bb', 'cc', 'ddd'].map((text) => ring.push(text))).toEqual([0, 0, 0, 2])
  expect(ring.toArray()).toEqual(['cc', 'ddd'])
  expect(ring.push('eeeeee')).toBe(3)
  expect([ring.length, ring.hasRoomFor('fffff'), ring.hasRoomFor('ffffff')]).toEqual([0, true, false])
})

test('a take stops at its count or size, but always makes progress', () => {
  const ring = new Ring({ sizeOf })
  for (const text of ['a', 'b', 'c', 'd', 'eeee', 'f', 'g']) ring.push(text)
  expect([ring.take(2), ring.take(9, 3), ring.take(9, 3), ring.take(), ring.take()]).toEqual([
    ['a', 'b'],
    ['c', 'd'],
    ['eeee'],
    ['f', 'g'],
    [],
  ])
})
