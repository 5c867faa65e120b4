import { expect, test } from 'vitest'
import { addNewest, evictOldest, setNewest } from '../../../node/async/bounded.ts'

test('a bounded map drops the key that was set longest ago', () => {
  const map = new Map<string, number>()
  for (const [value, key] of ['a', 'b', 'a', 'c'].entries()) setNewest(map, key, value, 2)
  expect([...map]).toEqual([
    ['a', 2],
    ['c', 3],
  ])
})

test('a bounded set drops the item that was added longest ago', () => {
  const set = new Set<string>()
  for (const item of ['a', 'b', 'a', 'c']) addNewest(set, item, 2)
  expect([...set]).toEqual(['a', 'c'])
})

test('an eviction returns the key that it has removed', () => {
  const set = new Set(['a', 'b'])
  expect([evictOldest(set, 2), evictOldest(set, 1), evictOldest(set, 1)]).toEqual([undefined, 'a', undefined])
  expect([...set]).toEqual(['b'])
})
