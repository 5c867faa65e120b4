import { inspect } from 'node:util'
import { describeError, GreenroomError } from '../errors/errors.ts'
import { areaLog, SLOW_CODE } from './log.ts'

/** Pages can cause this many different warnings of one source in this time. Others are counted. @limit Internal, with PAGE_WARNING_MS */
const PAGE_WARNINGS = 10
const PAGE_WARNING_MS = 10_000
/** Errors that are logged in that time for one user, or for the calls of one actor. Others are counted. @limit Internal */
const LOGGED_ERRORS = 100

interface Period {
  readonly since: number
  readonly logged: Set<string>
  count: number
  skipped: number
}

const periods = new WeakMap<object, Period>()

/** Logs a warning that strangers can cause at any rate. @param source what the similar warnings have in common */
export function warnRarely(source: object, area: string, what: string, error?: unknown): void {
  const message = error === undefined ? what : `${what}: ${describeError(error)}`
  // The stack of the program's own error has its file and line.
  const details = (): unknown[] => (error instanceof Error && !(error instanceof GreenroomError) ? [error] : [])
  warnWithin(periodOf(source), PAGE_WARNINGS, area, message, details)
}

/** Like {@link warnRarely}, at a higher rate, and with the error's properties and causes. */
export function warnWhole(source: object, area: string, what: string, error: unknown): void {
  warnWithin(periodOf(source), LOGGED_ERRORS, area, what, () => [inspect(error, { depth: 8 })])
}

/** Like {@link warnWhole}, for warnings that each stand for one call. Equal ones are logged too. */
export function warnOften(source: object, area: string, message: string): void {
  const period = periodOf(source)
  period.logged.delete(message)
  warnWithin(period, LOGGED_ERRORS, area, message, () => [])
}

function warnWithin(period: Period, most: number, area: string, message: string, details: () => unknown[]): void {
  if (period.logged.has(message) || period.count >= most) {
    period.skipped += 1
    return
  }
  areaLog(area).warn(period.skipped === 0 ? message : withSkipped(message, period.skipped), ...details())
  period.logged.add(message)
  period.count += 1
  period.skipped = 0
}

/** The code of a warning of slowness stays at the end of the line. */
function withSkipped(message: string, skipped: number): string {
  const code = message.endsWith(SLOW_CODE) ? ` ${SLOW_CODE}` : ''
  return `${message.slice(0, message.length - code.length)} (${skipped} similar warnings were left out)${code}`
}

function periodOf(source: object): Period {
  const last = periods.get(source)
  if (last !== undefined && performance.now() - last.since < PAGE_WARNING_MS) return last
  const period = { since: performance.now(), logged: new Set<string>(), count: 0, skipped: last?.skipped ?? 0 }
  periods.set(source, period)
  return period
}
