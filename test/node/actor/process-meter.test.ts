import { afterEach, expect, test, vi } from 'vitest'
import {
  BRIEF_METER_LINGER_MS,
  FIRST_METER_WINDOW_MS,
  METER_LINGER_MS,
  METER_WINDOW_MS,
  ProcessMeter,
} from '../../../node/actor/process-meter.ts'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'

let meter: ProcessMeter
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  meter.close()
})

function compute(ms: number): void {
  const end = performance.now() + ms
  while (performance.now() < end);
}

test('the meter starts at the first read, and each read covers the time since the last', async () => {
  meter = new ProcessMeter(false)
  const first = meter.read()
  expect(first.eventLoop.delayMs).toBeNull()
  expect(first.cpu.userMs).toBeGreaterThan(0)
  expect(meter.read()).toBe(first)
  await eventually('the loop was seen to stand still', () => {
    compute(200)
    return (meter.read().eventLoop.delayMs?.max ?? 0) > 100
  })
})

test('the first event loop sample comes sooner than later ones', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(1_000)
  meter = new ProcessMeter(false)
  meter.read()
  // A sample needs two timer ticks, and one sleep in a stalled process gives only one.
  for (let i = 0; i < 3; i++) await sleep((FIRST_METER_WINDOW_MS + 10) / 3)
  now.mockReturnValue(1_000 + FIRST_METER_WINDOW_MS + 10)
  const second = meter.read()
  expect(second.eventLoop.delayMs).not.toBeNull()
  now.mockReturnValue(1_000 + 2 * (FIRST_METER_WINDOW_MS + 10))
  expect(meter.read()).toBe(second)
})

test('a busy process reports its CPU share and a saturated event loop', () => {
  meter = new ProcessMeter(false)
  const began = performance.now()
  meter.read()
  const before = process.cpuUsage()
  compute(2 * METER_WINDOW_MS)
  const { user, system } = process.cpuUsage(before)
  const { cpu, eventLoop } = meter.read()
  // A loaded machine grants only a small part of a processor.
  const granted = (user + system) / 1_000 / (performance.now() - began)
  expect(cpu.share).toBeGreaterThan(0.9 * granted)
  expect(eventLoop.utilization).toBeGreaterThan(0.9)
})

test.each([
  ['nobody has asked for a while', METER_LINGER_MS],
  ['nobody has asked for a short while who asks often', BRIEF_METER_LINGER_MS],
])('the meter stops when %s, and restarts at the next read', async (_who, lingerMs) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  meter = new ProcessMeter(false)
  meter.read(lingerMs)
  vi.advanceTimersByTime(lingerMs - 1)
  meter.read(lingerMs)
  vi.advanceTimersByTime(lingerMs - 1)
  expect(meter.isMeasuring).toBe(true)
  vi.advanceTimersByTime(1)
  expect(meter.isMeasuring).toBe(false)
  expect(meter.read(lingerMs).eventLoop.delayMs).toBeNull()
})

test('a short linger time does not cut a longer one short', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  meter = new ProcessMeter(false)
  meter.read()
  meter.read(BRIEF_METER_LINGER_MS)
  vi.advanceTimersByTime(METER_LINGER_MS - 1)
  expect(meter.isMeasuring).toBe(true)
})
