import { expect, test } from 'vitest'
import { isHeldRevision, newHold, newRevision } from '../../../durable/store/holds.ts'
import { timer } from './support.ts'

test('a hold is stored as docs/internals/store-format.md says', () => {
  const { revision, receipt } = newHold(timer('job/17', 'timer:café'), 5)
  expect([revision % 1_024, isHeldRevision(revision)]).toEqual([1_021, true])
  expect(receipt).toEqual({ id: `h${revision}`, expires: 5, result: Buffer.from('timer:café', 'utf8') })
})

test('no other revision is marked', () => {
  expect(Array.from({ length: 20_000 }, newRevision).filter(isHeldRevision)).toEqual([])
})
