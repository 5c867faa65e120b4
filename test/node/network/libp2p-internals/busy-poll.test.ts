import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import {
  BULK_BYTES,
  BusyPoll,
  DISTURBED_MS,
  FIRST_WRITES,
  MAX_POLLS,
  MAX_WRITES_SKIPPED,
  POLL_MS,
  WRITES_SKIPPED_IN_BULK,
} from '../../../../node/network/libp2p-internals/fast-path/busy-poll.ts'

/** Milliseconds between two looks while nothing else happens. */
const LOOK_MS = 0.01

let now = 0
beforeEach(() => {
  now = 1_000
  vi.useFakeTimers({ toFake: ['setImmediate'] })
  vi.spyOn(performance, 'now').mockImplementation(() => now)
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

/** What a connection has that is no longer new. */
function settled(enabled = true): BusyPoll {
  const poll = new BusyPoll(enabled)
  for (let write = 0; write < FIRST_WRITES; write++) ask(poll)
  return poll
}

/** Turns of the event loop until it may sleep; each takes so long. */
function turnsAwake(ms = LOOK_MS): number {
  let turns = 0
  for (; vi.getTimerCount() > 0; turns++) {
    now += ms
    vi.advanceTimersToNextTimer()
  }
  return turns
}

/** A write whose answer comes after so many turns, or not while it is looked for; gives whether it was looked for. */
function ask(poll: BusyPoll, answeredAfter = 1): boolean {
  poll.wrote()
  const looked = vi.getTimerCount() > 0
  for (let turn = 0; turn < answeredAfter && vi.getTimerCount() > 0; turn++) {
    now += LOOK_MS
    vi.advanceTimersToNextTimer()
  }
  poll.read(100)
  turnsAwake()
  return looked
}

/** Writes that go without until one is looked for again. */
function writesPassed(poll: BusyPoll): number {
  for (let passed = 0; ; passed++) if (ask(poll)) return passed
}

describe('busy polling for an answer', () => {
  test('lasts POLL_MS after a write, then lets the event loop sleep', () => {
    const poll = settled()
    const from = now
    poll.wrote()
    expect(turnsAwake()).toBeCloseTo(POLL_MS / LOOK_MS, -1)
    expect(now - from).toBeLessThanOrEqual(POLL_MS + 2 * LOOK_MS)
  })

  test('skips the first writes of a new connection', () => {
    expect(writesPassed(new BusyPoll(true))).toBe(FIRST_WRITES)
  })

  test('stops when the answer arrives', () => {
    const poll = settled()
    poll.wrote()
    poll.read(100)
    expect(turnsAwake()).toBe(1)
  })

  test('follows every write while answers come quickly', () => {
    const poll = settled()
    expect(Array.from({ length: 100 }, () => ask(poll))).not.toContain(false)
  })

  test('backs off up to a limit while no answers come, and recovers when they do', () => {
    const poll = settled()
    const passed: number[] = []
    for (let i = 0; i < 12; i++) {
      let without = 0
      while (!ask(poll, Infinity)) without += 1
      passed.push(without)
    }
    expect(passed.slice(0, 5)).toEqual([0, 1, 3, 7, 15])
    expect(passed.at(-1)).toBe(MAX_WRITES_SKIPPED)
    expect(writesPassed(poll)).toBe(MAX_WRITES_SKIPPED)
    expect(Array.from({ length: 100 }, () => ask(poll))).not.toContain(false)
  })

  test('stops when other work has run meanwhile', () => {
    const poll = settled()
    poll.wrote()
    expect(turnsAwake(2 * DISTURBED_MS)).toBe(1)
    expect(writesPassed(poll)).toBe(1)
  })

  test('pauses while the connection carries bulk data', () => {
    const poll = settled()
    poll.read(BULK_BYTES)
    expect(writesPassed(poll)).toBe(WRITES_SKIPPED_IN_BULK)
  })

  test('stops after MAX_POLLS even if the clock stands still', () => {
    const poll = settled()
    poll.wrote()
    expect(turnsAwake(0)).toBe(MAX_POLLS)
  })

  test('can be switched off', () => {
    const poll = settled(false)
    expect(ask(poll)).toBe(false)
  })
})
