import type { StoredTimer, TimerEntry, TimerSwap } from './store.ts'

/** Whether a timer is still as it was read. */
export function isUnchanged(read: TimerEntry, stored: TimerEntry | undefined): boolean {
  if (stored?.id !== read.id) return false
  return stored.due === read.due && stored.attempts === read.attempts && stored.error === read.error
}

export function maySwap({ from, body }: TimerSwap, stored: StoredTimer | undefined): boolean {
  return isUnchanged(from, stored) && (body === undefined || Buffer.compare(body, stored!.body) === 0)
}
