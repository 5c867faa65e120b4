import { expect, test } from 'vitest'
import { moveOnAfter } from '../../../index.ts'
import { pollUntil } from '../../../node/async/poll-until.ts'

test('polling ends when its condition holds', async () => {
  let asked = 0
  await pollUntil(() => ++asked === 3, 1)
  expect(asked).toBe(3)
})

test('a cancel ends polling in the middle of a pause', async () => {
  expect(await moveOnAfter(1, async () => await pollUntil(() => false, 600_000))).toMatchObject({ cancelled: true })
})
