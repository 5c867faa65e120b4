import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { readDuration, readExpiry, readSince } from '../../../cli/kit/input/read-time.ts'
import { showMs, showTime } from '../../../cli/kit/output/units.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
/** Noon on Tuesday 10 March 2026, in the zone of the machine. */
const NOW = new Date(2026, 2, 10, 12).getTime()
const local = (day: number, hour = 0, minute = 0, ms = 0): number =>
  new Date(2026, 2, day, hour, minute, 0, ms).getTime()

beforeEach(() => void vi.spyOn(Date, 'now').mockReturnValue(NOW))
afterEach(() => void vi.restoreAllMocks())

test.each([
  '90m',
  '90 min',
  '90mins',
  '1h30m',
  '1H30M',
  '1 h 30 min',
  '1.5h',
  '1.5 Hours',
  '1 hour and 30 minutes',
  '1 hour, 30 minutes',
  '5400s',
  '01:30:00',
  'PT1H30M',
  ' "90m"\r',
])('%j is 90 minutes', (text) => {
  expect(readDuration(text)).toBe(90 * MINUTE)
})

test.each([
  ['30', /30 is ambiguous.*30s or 30m/],
  ['1h30', /30 is ambiguous/],
  ['1:30', /ambiguous.*hours and minutes, or minutes and seconds/],
  ['1,5h', /ambiguous.*a fraction or thousands/],
  ['3M', /ambiguous.*minutes or months/],
  ['P3M', /a number and a unit/],
  ['5 parsecs', /a number and a unit/],
  ['1h junk', /a number and a unit/],
  ['-5s', /a number and a unit/],
  ['1e3s', /a number and a unit/],
  ['1.2.3s', /ambiguous/],
  ['', /a number and a unit/],
  [`${'9'.repeat(20)}d`, /a number and a unit/],
])('the duration %j is refused, with the reason', (text, reason) => {
  expect(() => readDuration(text)).toThrow(reason)
})

test.each<[string, number]>([
  ['2h', NOW - 2 * HOUR],
  ['2 hours ago', NOW - 2 * HOUR],
  ['-2h', NOW - 2 * HOUR],
  ['now-2h', NOW - 2 * HOUR],
  ['1 week', NOW - 7 * DAY],
  ['Now', NOW],
  ['today', local(10)],
  ['Yesterday 14:30', local(9, 14, 30)],
  ['yesterday at 2pm', local(9, 14)],
  ['9:15', local(10, 9, 15)],
  ['11:59:01.250', local(10, 11, 59, 1_250)],
  ['14:30', local(9, 14, 30)],
  ['12 AM', local(10)],
  ['2026-03-01', local(1)],
  ['2026/3/1 14:30', local(1, 14, 30)],
  ['2026-03-01T14:30:00.5Z', Date.UTC(2026, 2, 1, 14, 30, 0, 500)],
  ['2026-03-01 14:30:00 +0100', Date.UTC(2026, 2, 1, 13, 30)],
  ['2026-03-01T14:30-05:30', Date.UTC(2026, 2, 1, 20)],
  ['2026-03-01 14:30 UTC', Date.UTC(2026, 2, 1, 14, 30)],
  ['1 March 2026', local(1)],
  ['Sun Mar  1 14:30:00 UTC 2026', Date.UTC(2026, 2, 1, 14, 30)],
  ['Sun, 01 Mar 2026 14:30:00 +0100', Date.UTC(2026, 2, 1, 13, 30)],
  ['1772375400', 1_772_375_400_000],
  ['1772375400123', 1_772_375_400_123],
])('--since %j names a moment', (text, at) => {
  expect(readSince(text)).toBe(at)
})

test.each<readonly [string, RegExp]>([
  ['03/01/2026', /ambiguous.*day or month first/],
  ['1.3.2026', /ambiguous.*day or month first/],
  ['14', /ambiguous/],
  ...['2026-02-30', '30 Feb 2026', 'March 1', 'March 2026', 'today 25:00', '13pm', '2026-03-01 14', 'soon'].map(
    (text) => [text, /give a time ago/] as const,
  ),
])('--since %j is refused, with the reason', (text, reason) => {
  expect(() => readSince(text)).toThrow(reason)
})

test('an expiry is a duration or a moment that is yet to come', () => {
  expect(['2h', 'in 2 hours', '14:00', '2026-03-10 14:00'].map(readExpiry)).toEqual(Array(4).fill(2 * HOUR))
  expect(readExpiry('9:00')).toBe(local(11, 9) - NOW)
  expect(() => readExpiry('2026-03-01')).toThrow('that time has passed')
})

test('printed times and durations are read back', async () => {
  for (const ago of await fc.sample(fc.integer({ min: 0, max: 5 * DAY }), { seed: 42, numRuns: 300 })) {
    expect(readSince(showTime(NOW - ago, NOW))).toBe(NOW - ago)
    expect(readSince(new Date(NOW - ago).toISOString())).toBe(NOW - ago)
    expect(showMs(readDuration(showMs(ago)))).toBe(showMs(ago))
  }
})

test('a time is cut to milliseconds, so the last instant of a day stays in it', () => {
  expect(readSince('2026-03-01T23:59:59.999999999Z')).toBe(Date.parse('2026-03-01T23:59:59.999Z'))
  expect(readSince('2026-03-01T10:00:01,5Z')).toBe(Date.parse('2026-03-01T10:00:01.500Z'))
})
