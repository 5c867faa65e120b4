import { Cron } from 'croner'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { Schedule } from '../kind/kind.ts'

/** Returns the first time of a schedule after the given one. Both are milliseconds since 1970. */
export type NextTime = (after: number) => number

/** Abbreviations of several zones. They cause only a warning, because a released program may mean the zone that it gets. */
const AMBIGUOUS_ZONES = /^(?:IST|CST|EST|MST)$/i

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

/** Warnings of settings that are valid, but that other schedulers read in another way. */
export function findAmbiguities({ cron, timeZone }: Schedule): string[] {
  const warnings: string[] = []
  const fields = fieldsOf(cron)
  if (fields.includes('?') && /(?:^|,)\d/.test(fields.at(-1)!))
    warnings.push('counts Monday as weekday 1, whereas Quartz and AWS count Sunday: write a name, such as mon')
  if (AMBIGUOUS_ZONES.test(timeZone)) {
    const read = Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
    warnings.push(
      `reads the time zone ${timeZone} as ${read}: write the name that you mean, such as 'America/New_York'`,
    )
  }
  if (/^Etc\/GMT[+-][1-9]/i.test(timeZone))
    warnings.push(
      `has the time zone ${timeZone}, whose sign is the opposite of UTC's: write a city, such as 'Europe/Berlin'`,
    )
  return warnings
}

function refuseMisread(cron: string): void {
  // croner would read the pattern as a single date.
  if (cron.includes(':')) throw new Error('it has a colon')
  // AWS has the day and the weekday where we have the hour and the month, and always writes one of them as '?'.
  const fields = fieldsOf(cron)
  if (fields.length === 6 && (fields[2] === '?' || fields[4] === '?'))
    throw new Error("it ends in a year, as in AWS: leave that out, and write weekdays as names and '?' as '*'")
}

function fieldsOf(cron: string): string[] {
  return cron.trim().split(/\s+/)
}
