import { Cron } from 'croner'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { Schedule } from '../kind/kind.ts'

/** Returns the first time of a schedule after the given one. Both are milliseconds since 1970. */
export type NextTime = (after: number) => number

/** @throws InvalidArgument if the pattern is malformed, or never matches */
export function cronTimes(kind: string, { name, cron, timeZone }: Schedule): NextTime {
  try {
    refuseMisread(cron)
    // These are the rules of Vixie cron for summer time, and steps such as 0/15, which other schedulers take.
    const pattern = new Cron(cron.trim(), {
      timezone: timeZone,
      mode: '5-or-6-parts',
      fixedTimeRule: 'no-wildcard',
      sloppyRanges: true,
    })
    const next: NextTime = (after) => pattern.nextRun(new Date(after))?.getTime() ?? Infinity
    if (next(wallTime()) === Infinity) throw new Error('no date matches it')
    return next
  } catch (error) {
    const cure =
      "write minute, hour, day, month and weekday, as in '0 3 * * *' for 03:00, with an optional field for seconds in front"
    throw new InvalidArgument(
      `schedules.${name}.cron of '${kind}' is ${showGiven(cron)} (${(error as Error).message}): ${cure}`,
    )
  }
}

function refuseMisread(cron: string): void {
  // croner would read the pattern as a single date.
  if (cron.includes(':')) throw new Error('it has a colon')
  // AWS has the day and the weekday where we have the hour and the month, and always writes one of them as '?'.
  const fields = fieldsOf(cron)
  if (fields.length === 6 && (fields[2] === '?' || fields[4] === '?'))
    throw new Error("it ends in a year, as in AWS: leave that out, and write weekdays as names and '?' as '*'")
  if (fields.includes('?') && /(?:^|,)\d/.test(fields.at(-1)!))
    throw new Error('its weekday 1 is Monday here, but Sunday in Quartz and AWS: write a name, such as mon')
}

function fieldsOf(cron: string): string[] {
  return cron.trim().split(/\s+/)
}
