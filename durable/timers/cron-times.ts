import { Cron } from 'croner'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { Schedule } from '../entity/kind.ts'

/** Returns the first time of a schedule after the given one. Both are milliseconds since 1970. */
export type NextTime = (after: number) => number

/** @throws InvalidArgument if the pattern is malformed, or never matches */
export function cronTimes(kind: string, { name, cron, timeZone }: Schedule): NextTime {
  try {
    // croner would take it for a single date.
    if (cron.includes(':')) throw new Error('it has a colon')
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
