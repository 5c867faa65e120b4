// A page is data that a row has outgrown, as of a run's journal. It is stored as a timer of that row which is never due. So it
// commits, is exported and is deleted with the row, and every store can hold it.
import { TIMER_PREFIX } from './format.ts'
import type { TimerEntry } from './store.ts'
import { PARKED_DUE } from './timer-status.ts'

/** After the `due` of any work, so that no search for work reads a page. */
export const PAGE_DUE: number = PARKED_DUE + 1

export function pageName(index: number): string {
  return `${TIMER_PREFIX}page ${index}`
}

export function isWork({ due }: Pick<TimerEntry, 'due'>): boolean {
  return due !== PAGE_DUE
}
