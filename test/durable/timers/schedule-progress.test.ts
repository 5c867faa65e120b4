import { expect, test } from 'vitest'
import { type Progress, progressUnder } from '../../../durable/timers/schedule-progress.ts'

const HOUR = 3_600_000
const hourly = {
  text: 'hourly',
  nextTime: (after: number) => (Math.floor(after / HOUR) + 1) * HOUR,
  since: 10.5 * HOUR,
}
const ranFor = (hour: number) => ({ path: 'job/a', name: 'send:1', time: hour * HOUR })

test.each<[string, Partial<Progress>, number]>([
  ['that is in order keeps its time', { last: 10 * HOUR, next: 11 * HOUR }, 11],
  ['that has missed a time keeps that', { last: 7 * HOUR, next: 8 * HOUR }, 8],
  ['that has run by a clock ahead goes on from now', { last: 14 * HOUR, next: 15 * HOUR, run: ranFor(14) }, 11],
  ['does not repeat a time that has run early', { last: 12.5 * HOUR, next: 13 * HOUR, run: ranFor(11) }, 12],
  ['that was begun by a clock ahead goes on from now', { last: 0, next: 15 * HOUR }, 11],
])('a schedule %s', (_, stored, hour) => {
  expect(progressUnder(hourly, { rule: 'hourly', last: 0, next: 0, ...stored }, 10.5 * HOUR).next).toBe(hour * HOUR)
})
