// The words for timers, sends and schedules that `describe`, `watch` and `doctor` share. They are escaped here.
import { fit, showCount, showMs, showTime, visible } from '../kit/output/text.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'

/** A longer key or timer name is cut, so that the error beside it stays on the screen. */
const KEY_COLUMNS = 32

export function quoted(text: string): string {
  return `'${fit(visible(text), KEY_COLUMNS)}'`
}

export function showTimerCounts(stats: EntityStats): string {
  const { timersFailed, timersRefused, timerDelayMs } = stats
  const delay = timerDelayMs > 0 ? ` (for up to ${showMs(timerDelayMs)})` : ''
  const counts = [
    `${stats.timersFired} done`,
    `${stats.runningTimers} running`,
    `${stats.waitingTimers} due${delay}`,
    `${stats.failingTimers} failing`,
    `${stats.parkedTimers} parked`,
  ]
  const parts = [counts.join(', ')]
  if (timersFailed) parts.push(showCount(timersFailed, 'failed attempt'))
  if (timersRefused) parts.push(showCount(timersRefused, 'refused commit'))
  return `timers and sends: ${parts.join('; ')}`
}

export function showFailure(failure: EntityStats['failures'][number]): string {
  const { key, name, function: called, attempts, isParked, error } = failure
  const what = `${name === undefined ? 'a send' : `timer ${quoted(name)}`} of ${quoted(key)}`
  const tries = `${isParked ? 'parked after ' : ''}${showCount(attempts, 'attempt')}`
  return `${what}, ${tries}${called === undefined ? '' : ` of ${visible(called)}`}: ${visible(error)}`
}

/** A line for each failure, and one for those that the vitals leave out. */
export function failureLines({ kind, failures, failingTimers, parkedTimers }: EntityStats): string[] {
  const more = failingTimers + parkedTimers - failures.length
  const rest = `and ${more} more: 'greenroom entities failing ${visible(kind)}' lists all`
  return [...failures.map(showFailure), ...(more > 0 ? [rest] : [])]
}

export function heldKeyLines({ heldKeys }: EntityStats): string[] {
  return heldKeys.map(
    ({ key, function: called, heldMs }) => `${visible(called)} has held the key ${quoted(key)} for ${showMs(heldMs)}`,
  )
}

export function scheduleLines({ schedules }: EntityStats): string[] {
  return schedules.map(
    ({ name, cron, timeZone, key, next, skipped }) =>
      `schedule ${quoted(name)} of ${quoted(key)}: ${visible(cron)} in ${visible(timeZone)}, next ${showTime(next)} local time${skipped ? `; ${showCount(skipped, 'time')} skipped` : ''}`,
  )
}
