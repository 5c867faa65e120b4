import { expect, test } from 'vitest'
import { backoffMs, equalJitter, ExponentialBackoff, jitter } from '../../../node/async/backoff.ts'

test('a backoff doubles up to its maximum', () => {
  const delays = [0, 1, 3, 6, 7, 1_000_000].map((doublings) => backoffMs(doublings, 50, 5_000))
  expect(delays).toEqual([50, 100, 400, 3_200, 5_000, 5_000])
})

test('a backoff that starts at 0 never waits', () => {
  expect(backoffMs(1_000_000, 0, 5_000)).toBe(0)
})

test('jitter gives 50% to 150% of a delay, and equal jitter never lengthens it', () => {
  expect([0, 0.5, 1].map((random) => jitter(100, random))).toEqual([50, 100, 150])
  expect([0, 0.5, 1].map((random) => equalJitter(100, random))).toEqual([50, 75, 100])
})

test('the delays of a task start again after a reset', () => {
  const backoff = new ExponentialBackoff(100, 300)
  expect([backoff.next(), backoff.ms, backoff.next(), backoff.next(), backoff.next()]).toEqual([
    100, 200, 200, 300, 300,
  ])
  backoff.reset()
  expect(backoff.next()).toBe(100)
})
