import { types } from 'node:util'
import { areaLog } from '../../node/actor/log.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { toDate, toMs } from '../../node/scopes/times.ts'
import type { Kind } from '../kind/kind.ts'
import { MAX_DELAY_MS } from '../kind/protocol.ts'

const YEAR_MS = 365.25 * 24 * 60 * 60 * 1_000
/** A delay that, read as a timestamp, is this close to now was probably meant as one. */
const TIMESTAMP_MS = 10 * YEAR_MS

/** The functions whose delay has been warned of. */
const warned = new WeakSet<object>()

/** When a timer is due, in milliseconds since 1970. @param setter the function that sets it @throws InvalidArgument */
export function dueTime(given: unknown, now: number, kind: Kind, setter: string): number {
  const when = toMs(toDate(given), 'a timer')
  const ms = types.isDate(when) ? when.getTime() - now : when
  if (typeof ms !== 'number' || !(ms <= MAX_DELAY_MS))
    throw new InvalidArgument(
      `a timer takes a delay in milliseconds or a valid Date, up to 100 years from now, got ${showGiven(when)}`,
    )
  if (looksLikeTimestamp(given, now)) warnOfTimestamp(ms, kind, setter)
  return now + Math.max(0, Math.ceil(ms))
}

export function looksLikeTimestamp(when: unknown, now: number): boolean {
  return typeof when === 'number' && when > TIMESTAMP_MS && Math.abs(when - now) < TIMESTAMP_MS
}

/** Released programs may wait for decades on purpose, so this is no error. */
function warnOfTimestamp(ms: number, kind: Kind, setter: string): void {
  const fn = kind.functions.get(setter)!
  if (warned.has(fn)) return
  warned.add(fn)
  areaLog('store').warn(
    `${kind.name}#${setter} has set a timer with a delay of ${Math.floor(ms / YEAR_MS)} years, which looks like the timestamp of ${new Date(ms).toISOString()}: ` +
      'to fire at that time, pass new Date(time) to setTimer',
  )
}
