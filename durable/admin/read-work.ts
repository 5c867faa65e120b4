import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { fromBytes, splitPath, unescapeText } from '../store/format.ts'
import { loadEach } from '../store/paging.ts'
import type { Store, TimerEntry } from '../store/store.ts'
import { tryUnpackCall } from '../store/stored-call.ts'
import { readTimer } from '../store/timer-status.ts'
import type { Work, WorkStatus } from './work.ts'

export interface TimerWithFunction extends TimerEntry {
  readonly function?: string | undefined
}

/** Reads timers as they are now. It leaves out those that have ended or were set again. */
export async function reloadTimers(
  store: Store,
  timers: readonly Pick<TimerEntry, 'path' | 'name' | 'id'>[],
): Promise<TimerWithFunction[]> {
  const ids = new Set(timers.map(({ id }) => id))
  const wanted = timers.map(({ path, name }) => ({ path, timer: name, skipsState: true }))
  const found: TimerWithFunction[] = []
  for await (const { timer } of loadEach(store, wanted)) {
    if (timer === undefined || !ids.has(timer.id)) continue
    const { path, name, id, due, attempts, error, body } = timer
    found.push({ path, name, id, due, attempts, error, function: tryUnpackCall(fromBytes(body))?.name })
  }
  return found
}

/** The status that operators see. The store cannot tell that a replica has died, so an attempt counts as running until its timeout. */
export function statusOf(timer: TimerEntry): WorkStatus {
  const status = readTimer(timer)
  if (status.type === 'parked') return 'parked'
  if (status.type === 'running' && status.claim.until > wallTime()) return 'running'
  return timer.attempts > 0 ? 'failing' : 'waiting'
}

export function workOf(timer: TimerWithFunction): Work {
  const status = readTimer(timer)
  return {
    key: splitPath(timer.path).key,
    work: unescapeText(timer.name),
    id: timer.id,
    function: timer.function ?? null,
    status: statusOf(timer),
    attempts: timer.attempts,
    due: 'at' in status ? status.at : null,
    error: withoutHiddenValues(status.lastError) || null,
  }
}
