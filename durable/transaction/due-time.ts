import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { toDate, toMs } from '../../node/scopes/times.ts'
import { looksLikeTimestamp } from '../kind/option-types.ts'
import { MAX_DELAY_MS } from '../kind/protocol.ts'

/** When a timer is due, in milliseconds since 1970. @throws InvalidArgument */
export function dueTime(given: unknown, now: number): number {
  const when = toMs(toDate(given), 'a timer')
  const ms = types.isDate(when) ? when.getTime() - now : when
  if (typeof ms !== 'number' || !(ms <= MAX_DELAY_MS))
    throw new InvalidArgument(
      `a timer takes a delay in milliseconds or a valid Date, up to 100 years from now, got ${showGiven(when)}`,
    )
  if (looksLikeTimestamp(given, now))
    throw new InvalidArgument(
      `a timer's delay of ${ms} ms looks like the timestamp of ${new Date(ms).toISOString()}: to fire at a time, pass new Date(time) to setTimer`,
    )
  return now + Math.max(0, Math.ceil(ms))
}
