// The stored names of timers, which also say what has made them.
import { SEND_PREFIX, TIMER_PREFIX, unescapeText } from './format.ts'
import type { TimerEntry } from './store.ts'

/** What has made a timer: `setTimer` with a name, `send`, or a schedule for one of its times. */
export type TimerSource =
  | { readonly type: 'timer'; readonly name: string }
  | { readonly type: 'send' }
  | { readonly type: 'schedule'; readonly time: number }

export function sourceOf({ name }: Pick<TimerEntry, 'name'>): TimerSource {
  if (!name.startsWith(SEND_PREFIX)) return { type: 'timer', name: unescapeText(name.slice(TIMER_PREFIX.length)) }
  const time = /@(\d+)$/.exec(name)?.[1]
  return time === undefined ? { type: 'send' } : { type: 'schedule', time: Number(time) }
}

/** Returns the stored name for one that an operator has typed, who may leave out a timer's prefix. */
export function withPrefix(name: string): string {
  return name.startsWith(TIMER_PREFIX) || name.startsWith(SEND_PREFIX) ? name : TIMER_PREFIX + name
}

/** The name of the send that a schedule makes for one of its times. */
export function scheduledName(id: string, time: number): string {
  return `${SEND_PREFIX}${id}@${time}`
}

/** A run that a scheduled call has started, with the name of the send that does so. */
export type StartedRun = readonly [path: string, send: string]

/** The name of the page with the {@link StartedRun}s of a schedule's last call. */
export function startedRunsName(schedule: string): string {
  return `${TIMER_PREFIX}greenroom:runs of ${schedule}`
}

/** The name of a page of a run's journal. */
export function pageName(index: number): string {
  return `${TIMER_PREFIX}page ${index}`
}
