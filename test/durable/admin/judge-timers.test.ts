import { expect, test } from 'vitest'
import { judgeTimers } from '../../../cli/durable/judge-timers.ts'

function judged(timerDelayMs: number, heldMs: number): string {
  const heldKeys = [{ key: 'lot-7', function: 'bid', heldMs }]
  const share = {
    replica: 'auction',
    kind: 'lot',
    store: 'memory',
    failures: [],
    failingTimers: 0,
    timerDelayMs,
    heldKeys,
    parkedTimers: 0,
    schedules: [],
  }
  return JSON.stringify(judgeTimers([share as never]))
}

test('doctor warns of timers that wait behind a held key before that key is lost', () => {
  expect(judged(15_000, 20_000)).toContain("bid has held the key 'lot-7'")
})

test.each([
  ['a long function for which nothing waits', 0, 20_000],
  ['a short backlog', 15_000, 2_000],
])('doctor does not warn of %s', (_, timerDelayMs, heldMs) => {
  expect(judged(timerDelayMs, heldMs)).toContain('no replica reports')
})
