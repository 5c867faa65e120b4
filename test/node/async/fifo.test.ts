import { expect, test } from 'vitest'
import { Fifo } from '../../../node/async/fifo.ts'

const members = Array.from({ length: 5 }, (_, i) => ({ i }))

test('shifts in insertion order, and skips removed members', () => {
  const line = new Fifo<object>()
  for (const member of members) line.push(member)
  expect(line.shift()).toBe(members[0])
  line.remove(members[1]!)
  line.remove(members[3]!)
  expect(line.size).toBe(2)
  expect([line.shift(), line.shift(), line.shift()]).toEqual([members[2], members[4], undefined])
})

test('an emptied queue accepts new members', () => {
  const line = new Fifo<object>()
  line.push(members[0]!)
  line.remove(members[0]!)
  expect(line.shift()).toBeUndefined()
  line.push(members[1]!)
  line.push(members[2]!)
  expect(line.clear()).toEqual([members[1], members[2]])
  line.push(members[3]!)
  expect(line.shift()).toBe(members[3])
})

test('drains 65,536 members in order', () => {
  const line = new Fifo<object>()
  const many = Array.from({ length: 65_536 }, (_, i) => ({ i }))
  for (const member of many) line.push(member)
  expect(many.every((member) => line.shift() === member)).toBe(true)
})
