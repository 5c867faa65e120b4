import { expect, test } from 'vitest'
import { TransientMap } from '../../../node/async/transient-map.ts'

test('keeps its entries and their order while many others come and go', () => {
  const map = new TransientMap<number, string>()
  for (let id = 0; id < 10_000; id++) {
    map.set(id, `call ${id}`)
    if (id % 4_000 !== 0) map.delete(id)
  }
  expect([...map.values()]).toEqual(['call 0', 'call 4000', 'call 8000'])
  expect([map.size, map.get(4_000), map.has(4_001)]).toEqual([3, 'call 4000', false])
})

test('skips an entry that is deleted during iteration, also after a copy', () => {
  const map = new TransientMap<number, string>().set(1, 'one').set(2, 'two').set(3, 'three')
  const values = map.values()
  expect(values.next().value).toBe('one')
  for (let count = 0; count < 5_000; count++) map.set(4, 'four').delete(4)
  map.delete(2)
  expect([...values]).toEqual(['three'])
})
