import { InvalidArgumentError } from 'commander'
import { unquote } from '../../node/input/unquote.ts'
import { readDuration } from './read-option.ts'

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
