// Reads and writes the status of a stored timer. It is encoded in the columns of release 0.3.0, so that stored timers and
// users' own stores keep working. Add no further mark here: the next one gets a column.
//
//   status     due              error
//   due        its time         the last failure, or nothing
//   lacksCode  its time         a text of missing-code.ts
//   givenUp    its time         '[given up] ' and the last failure
//   running    its time         '[running at PEER/INC until TIME] ' and the last failure
//   parked     1 January 9999   the last failure
//   page       1 ms later       nothing
import { isLackedCodeText } from './missing-code.ts'
import type { TimerEntry } from './store.ts'

const PARKED_DUE = Date.UTC(9999, 0, 1)
const PAGE_DUE = PARKED_DUE + 1
const CLAIM = /^\[running at (\w+)\/(\d+) until (\d+)\] /
const GIVEN_UP = '[given up] '

/** Bounds for searching a store by `due`. Timers that will fire come first, then parked ones, and then pages. */
export const DUE_BOUNDS = {
  lastFiring: PARKED_DUE - 1,
  /** A cursor. Every id comes after the empty one. */
  beforeParked: { due: PARKED_DUE, id: '' },
  lastParked: PARKED_DUE,
  pages: PAGE_DUE,
} as const

/** Says which replica has begun an attempt. */
export interface TimerClaim {
  readonly peerId: string
  /** The replica's incarnation. */
  readonly inc: number
  /** When the attempt times out, in milliseconds since 1970. */
  readonly until: number
}

/** `at` is in milliseconds since 1970. `lastError` is empty if nothing has failed. */
export type TimerStatus =
  /** It waits for its first or next attempt. */
  | { readonly type: 'due'; readonly at: number; readonly lastError: string }
  /** It waits because no replica had its function or a migration. That has used no attempt. */
  | { readonly type: 'lacksCode'; readonly at: number; readonly lastError: string }
  /** Its `delayMs` has given up, and `otherwise` has not replaced its function yet. */
  | { readonly type: 'givenUp'; readonly at: number; readonly lastError: string }
  /** A replica has begun an attempt. It may have died since. */
  | { readonly type: 'running'; readonly at: number; readonly lastError: string; readonly claim: TimerClaim }
  /** It has used up its attempts. No release fires it. */
  | { readonly type: 'parked'; readonly lastError: string }
  /** It is a part of a run's journal, and no work. As a timer it commits, is exported and is deleted with its row. */
  | { readonly type: 'page'; readonly lastError: '' }

/** A peer's notice of a timer has no `error`. */
type Columns = Pick<TimerEntry, 'due'> & Partial<Pick<TimerEntry, 'error'>>

/** Decodes the status of a timer. */
export function readTimer({ due: at, error = '' }: Columns): TimerStatus {
  if (at === PAGE_DUE) return { type: 'page', lastError: '' }
  const status = readError(at, error)
  return at >= PARKED_DUE ? { type: 'parked', lastError: status.lastError } : status
}

/** Returns a copy of a timer that has this status. */
export function withStatus<Timer extends TimerEntry>(timer: Timer, status: TimerStatus): Timer {
  switch (status.type) {
    case 'due':
    case 'lacksCode':
      return { ...timer, due: status.at, error: status.lastError }
    case 'givenUp':
      return { ...timer, due: status.at, error: GIVEN_UP + status.lastError }
    case 'running': {
      const { peerId, inc, until } = status.claim
      return { ...timer, due: status.at, error: `[running at ${peerId}/${inc} until ${until}] ${status.lastError}` }
    }
    case 'parked':
      return { ...timer, due: PARKED_DUE, error: status.lastError }
    case 'page':
      return { ...timer, due: PAGE_DUE, error: '' }
  }
}

/** Whether it is a timer or send, and not a page of a journal. */
export function isWork(timer: Columns): boolean {
  return readTimer(timer).type !== 'page'
}

export function isParked(timer: Columns): boolean {
  return readTimer(timer).type === 'parked'
}

/** Whether a replica runs it at some time, without an operator's help. */
export function willFire(timer: Columns): boolean {
  return 'at' in readTimer(timer)
}

/** Returns the text to store for a failure that uses an attempt. A function may throw a text that reads as a status. */
export function countedFailureText(text: string): string {
  return readError(0, text).type === 'due' ? text : `Error: ${text}`
}

function readError(at: number, error: string): TimerStatus {
  if (error === '') return { type: 'due', at, lastError: '' }
  if (error.startsWith(GIVEN_UP)) return { type: 'givenUp', at, lastError: error.slice(GIVEN_UP.length) }
  const [prefix, peerId, inc, until] = CLAIM.exec(error) ?? []
  if (prefix === undefined) return { type: isLackedCodeText(error) ? 'lacksCode' : 'due', at, lastError: error }
  const claim = { peerId: peerId!, inc: Number(inc), until: Number(until) }
  return { type: 'running', at, lastError: error.slice(prefix.length), claim }
}
