// How a timer's row says that it is running, given up or parked. All use the columns of release 0.3.0, so that its replicas and
// users' own stores keep working.
import { SEND_PREFIX } from './format.ts'
import type { StoredTimer, TimerEntry, TimerSwap } from './store.ts'

/** The `due` of a timer that has used up its attempts. No release fires it. */
export const PARKED_DUE: number = Date.UTC(9999, 0, 1)

/** Says who has begun an attempt. It precedes the last failure in the timer's `error`. */
export interface TimerClaim {
  readonly peerId: string
  /** The replica's incarnation. */
  readonly inc: number
  /** When the attempt times out, in milliseconds since 1970. */
  readonly until: number
}

const CLAIM = /^\[running at (\w+)\/(\d+) until (\d+)\] /
/** Precedes the failure after which `delayMs` has given up, until `otherwise` replaces the function. */
const GIVEN_UP = '[given up] '

export function isParked({ due }: Pick<TimerEntry, 'due'>): boolean {
  return due >= PARKED_DUE
}

export function claimOf({ error }: Pick<TimerEntry, 'error'>): TimerClaim | undefined {
  const [, peerId, inc, until] = CLAIM.exec(error) ?? []
  return peerId === undefined ? undefined : { peerId, inc: Number(inc), until: Number(until) }
}

export function withClaim(timer: TimerEntry, { peerId, inc, until }: TimerClaim): TimerEntry {
  return { ...timer, error: `[running at ${peerId}/${inc} until ${until}] ${lastErrorOf(timer)}` }
}

/** The last failure, or an empty string. */
export function lastErrorOf({ error }: Pick<TimerEntry, 'error'>): string {
  return error.startsWith(GIVEN_UP) ? error.slice(GIVEN_UP.length) : error.replace(CLAIM, '')
}

export function isGivenUp({ error }: Pick<TimerEntry, 'error'>): boolean {
  return error.startsWith(GIVEN_UP)
}

export function asGivenUp(timer: TimerEntry): TimerEntry {
  return { ...timer, error: GIVEN_UP + timer.error }
}

/** Whether a failure's text could be taken for one of these notes. */
export function looksLikeNote(text: string): boolean {
  return text.startsWith(GIVEN_UP) || CLAIM.test(text)
}

/** Whether a timer is still as it was read. */
export function isUnchanged(read: TimerEntry, stored: TimerEntry | undefined): boolean {
  if (stored?.id !== read.id) return false
  return stored.due === read.due && stored.attempts === read.attempts && stored.error === read.error
}

export function maySwap({ from, body }: TimerSwap, stored: StoredTimer | undefined): boolean {
  return isUnchanged(from, stored) && (body === undefined || Buffer.compare(body, stored!.body) === 0)
}

/** The name of the send that a schedule makes for one of its times. */
export function scheduledName(id: string, time: number): string {
  return `${SEND_PREFIX}${id}@${time}`
}

/** The time for which a schedule has made a send. Undefined for other sends, and for timers. */
export function scheduledTimeOf({ name }: Pick<TimerEntry, 'name'>): number | undefined {
  const time = name.startsWith(SEND_PREFIX) ? /@(\d+)$/.exec(name)?.[1] : undefined
  return time === undefined ? undefined : Number(time)
}
