import { InvalidArgumentError } from 'commander'
import { unquote } from '../../node/input/unquote.ts'
import { CommandError } from '../command-error.ts'
import { type Condition, readWhere } from './where.ts'

const UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const
/** The longest delay that Node's timers support. */
const MOST_MS = 2 ** 31 - 1

export function readPort(text: string): number {
  const port = wholeNumber(text)
  if (port <= 65_535) return port
  throw new InvalidArgumentError('give a port from 0 to 65535; 0 picks a free one')
}

/** A duration in milliseconds. */
export function readDuration(text: string): number {
  const [, count, unit] = /^(\d{1,9}) ?(ms|s|m|h|d)$/.exec(unquote(text)) ?? []
  const ms = count === undefined ? Number.NaN : Number(count) * UNITS[unit as keyof typeof UNITS]
  if (Number.isSafeInteger(ms)) return ms
  throw new InvalidArgumentError('give a whole number and ms, s, m, h or d, such as 30m')
}

/** A duration that fits a timer. */
export function readTimeout(text: string): number {
  const ms = readDuration(text)
  if (ms >= 1 && ms <= MOST_MS) return ms
  throw new InvalidArgumentError('give a time from 1ms to 24d, such as 500ms or 10s')
}

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d\S*))?$/

/** A time ago, or an ISO date, as milliseconds since the epoch. A date without a zone is local, like printed times. */
export function readSince(given: string): number {
  const text = unquote(given)
  if (/^\d+ ?[a-z]+$/.test(text)) return Math.max(0, Date.now() - readDuration(text))
  const [, day, time = '00:00'] = DATE.exec(text) ?? []
  const ms = Date.parse(`${day}T${time}`)
  // Date.parse takes 30 February for a day in March.
  if (day !== undefined && !Number.isNaN(ms) && new Date(day).toISOString().startsWith(day)) return Math.max(0, ms)
  throw new InvalidArgumentError(
    'give a time ago, such as 90s, 1h or 7d, or a date, such as 2026-03-01 or 2026-03-01T14:30',
  )
}

export function readCount(text: string): number {
  const count = wholeNumber(text)
  if (count >= 1 && count <= 999_999_999) return count
  throw new InvalidArgumentError('give a whole number from 1 to 999999999')
}

export function readSeed(text: string): number {
  const seed = wholeNumber(text)
  if (Number.isSafeInteger(seed)) return seed
  throw new InvalidArgumentError(`give a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`)
}

/** A number of past lines or events. */
export function readRecent(text: string): number {
  const count = wholeNumber(text)
  if (count <= 1_000) return count
  throw new InvalidArgumentError('give a whole number from 0 to 1000')
}

/** Conditions add up when the option is given several times. */
export function readConditions(text: string, before: Condition[] = []): Condition[] {
  try {
    return [...before, ...readWhere(text)]
  } catch (error) {
    if (error instanceof CommandError) throw new InvalidArgumentError(error.message)
    throw error
  }
}

/** Words that are separated by commas. They add up when the option is given several times. */
export function readWords(text: string, before: string[] = []): string[] {
  return [
    ...before,
    ...unquote(text)
      .split(',')
      .map((word) => word.trim())
      .filter((word) => word !== ''),
  ]
}

/** NaN unless the text is decimal digits. */
function wholeNumber(text: string): number {
  return Number(/^\d+$/.exec(unquote(text))?.[0])
}
