import { InvalidArgumentError } from 'commander'
import { DURATIONS, describeAmbiguity, parseDuration } from '../../../node/input/duration.ts'
import { unquote } from '../../../node/input/unquote.ts'

/** The longest delay that Node's timers support. */
const MOST_MS = 2 ** 31 - 1
const TIMES = '14:30, yesterday, 2026-03-01 or 2026-03-01T14:30'

const CLOCK = String.raw`(\d\d?)(?::(\d\d)(?::(\d\d(?:[.,]\d+)?))?)?\s*([ap]m)?`
const ZONE = String.raw`z|utc|gmt|(?:utc|gmt)?[+-]\d\d(?::?\d\d)?`
const DAY = String.raw`\d{4}[-/]\d\d?[-/]\d\d?|today|yesterday|tomorrow`
const MOMENT = new RegExp(String.raw`^(${DAY})?(?:(?:^|t|,?\s+(?:at\s+)?)${CLOCK}\s*(${ZONE})?)?$`)
const MONTH_NAME = /\b(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\b/
const DAY_OFFSETS: Readonly<Record<string, number>> = { yesterday: -1, tomorrow: 1 }

/** A duration in whole milliseconds. */
export function readDuration(given: string): number {
  const ms = durationOf(unquote(given))
  if (ms !== undefined) return ms
  throw new InvalidArgumentError(`give a number and a unit, ${DURATIONS}`)
}

/** A duration that fits a timer. */
export function readTimeout(text: string): number {
  const ms = readDuration(text)
  if (ms >= 1 && ms <= MOST_MS) return ms
  throw new InvalidArgumentError('give a time from 1ms to 24d, such as 500ms or 10s')
}

/** A time ago or a moment, as milliseconds since the epoch. */
export function readSince(given: string): number {
  const text = unquote(given)
  const at =
    momentOf(text, -1) ?? Date.now() - (durationOf(text.replace(/^(?:now\s*)?-\s*|\s+ago$/i, '')) ?? Number.NaN)
  if (!Number.isNaN(at)) return Math.max(0, at)
  throw new InvalidArgumentError(`give a time ago, ${DURATIONS}, or a date, such as ${TIMES}`)
}

/** A duration or a future moment, as milliseconds from now. */
export function readExpiry(given: string): number {
  const text = unquote(given)
  const at = momentOf(text, 1)
  if (at !== undefined && at <= Date.now()) throw new InvalidArgumentError('that time has passed: give a later one')
  const ms = at === undefined ? durationOf(text.replace(/^(?:\+|in\s+)/i, '')) : at - Date.now()
  if (ms !== undefined) return ms
  throw new InvalidArgumentError(`give a duration, ${DURATIONS}, or a date, such as 2026-03-01T14:30`)
}

function durationOf(text: string): number | undefined {
  return parseDuration(text, ambiguous)
}

/**
 * A date and time, which is local unless it names a zone, like printed times.
 *
 * @param direction whether a time without a day is the last such time, or the next
 */
function momentOf(given: string, direction: -1 | 1): number | undefined {
  const text = given.toLowerCase()
  if (text === 'now') return Date.now()
  // JSON has milliseconds since the epoch, and `date +%s` seconds.
  if (/^@?(?:\d{10}|\d{13})$/.test(text)) return Number(text.replace('@', '').padEnd(13, '0'))
  if (/^\d\d?[-/.]\d\d?[-/.]\d{2,4}\b/.test(text)) throw ambiguous(given, 'day or month first', '2026-03-01')
  if (MONTH_NAME.test(text)) return namedDate(text)
  const [, day, hour, minute, second = '0', half, zone] = MOMENT.exec(text) ?? []
  const hasClock = minute !== undefined || half !== undefined
  if (!hasClock && (day === undefined || hour !== undefined)) return undefined
  const hours = half === undefined ? Number(hour ?? 0) : (Number(hour) % 12) + (half === 'pm' ? 12 : 0)
  const [seconds = '0', fraction = ''] = second.split(/[.,]/)
  // Further digits are cut, because rounding could move the time into the next day.
  const ms = Number(fraction.slice(0, 3).padEnd(3, '0'))
  if (Number(hour) > (half === undefined ? 23 : 12) || Number(minute) > 59 || Number(seconds) > 59) return undefined
  const onDay = (days: number): number | undefined => {
    const date = calendarDay(day, days)
    if (date === undefined) return undefined
    const fields = [...date, hours, Number(minute ?? 0), Number(seconds), ms] as const
    return zone === undefined ? new Date(...fields).getTime() : Date.UTC(...fields) - zoneOffset(zone)
  }
  if (day !== undefined) return onDay(DAY_OFFSETS[day] ?? 0)
  return [-direction, 0, direction, 2 * direction].map(onDay).find((at) => direction * (at! - Date.now()) >= 0)
}

/** Year, month from 0, and day. Undefined for a day such as 30 February, which `Date` would move to March. */
function calendarDay(day: string | undefined, daysFromToday: number): [number, number, number] | undefined {
  const today = new Date(Date.now())
  if (!/^\d/.test(day ?? '')) return [today.getFullYear(), today.getMonth(), today.getDate() + daysFromToday]
  const [year, month, date] = day!.split(/[-/]/).map(Number) as [number, number, number]
  return new Date(Date.UTC(year, month - 1, date)).getUTCMonth() === month - 1 ? [year, month - 1, date] : undefined
}

function zoneOffset(zone: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)?/.exec(zone) ?? []
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000
}

/** A date as `date` and mail write it. `Date.parse` invents a missing year or day, and moves 30 February to March. */
function namedDate(text: string): number | undefined {
  const [, day] = /(?<![\d:+-])(\d\d?)(?![\d:])/.exec(text) ?? []
  const [, year] = /(?<![\d+-])(\d{4})\b/.exec(text) ?? []
  const isDay = new Date(`${day} ${MONTH_NAME.exec(text)![0]} ${year}`).getDate() === Number(day)
  return year !== undefined && isDay ? Date.parse(text) || undefined : undefined
}

function ambiguous(text: string, meanings: string, example: string): InvalidArgumentError {
  return new InvalidArgumentError(describeAmbiguity(text, meanings, example))
}
