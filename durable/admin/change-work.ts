import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { Store, StoreResult, TimerEntry } from '../store/store.ts'
import { isParked } from '../store/timer-status.ts'
import { untilAccepted, writeOver } from './contended-write.ts'
import { loadEach, statusOf } from './read-work.ts'
import type { WorkAct, WorkOutcome } from './work.ts'

/** Timers in one transaction. Their keys' states are in memory meanwhile. */
const CHANGED_AT_ONCE = 100

type Target = Pick<TimerEntry, 'path' | 'name' | 'id'>

interface Loaded {
  /** The targets that are still failing or parked. */
  readonly failed: TimerEntry[]
  /** By path. None is newer than its timers, so while its revision holds, none of them was set again. */
  readonly rows: Map<string, StoreResult>
}

/** Retries or drops failing and parked work. Returns one outcome for each target, in order. @throws StoreFailed */
export async function changeWork(store: Store, act: WorkAct, targets: readonly Target[]): Promise<WorkOutcome[]> {
  const outcomes = new Map<string, WorkOutcome>()
  for (let at = 0; at < targets.length; at += CHANGED_AT_ONCE) {
    await currentScope().checkpoint()
    let left = targets.slice(at, at + CHANGED_AT_ONCE)
    await untilAccepted(async () => {
      for (const [id, outcome] of await tryChange(store, act, left)) outcomes.set(id, outcome)
      left = left.filter(({ id }) => outcomes.get(id) === 'busy')
      return left.length === 0 ? true : undefined
    })
  }
  return targets.map(({ id }) => outcomes.get(id)!)
}

async function tryChange(store: Store, act: WorkAct, targets: readonly Target[]): Promise<Map<string, WorkOutcome>> {
  const { failed, rows } = await loadTargets(store, targets, act === 'drop')
  const { running = [], idle = [] } = Object.groupBy(failed, (timer) =>
    statusOf(timer) === 'running' ? 'running' : 'idle',
  )
  const accepted = new Set(act === 'drop' ? await remove(store, idle, rows) : await makeDue(store, idle))
  const outcomes = new Map<string, WorkOutcome>(targets.map(({ id }) => [id, 'gone']))
  for (const { id } of running) outcomes.set(id, 'running')
  for (const { id } of idle) outcomes.set(id, accepted.has(id) ? 'done' : 'busy')
  return outcomes
}

/** Rows and timers share one request, because a busy key may change again within a second one. */
async function loadTargets(store: Store, targets: readonly Target[], needsState: boolean): Promise<Loaded> {
  const wanted = targets.map(({ path, name }) => ({ path, timer: name, skipsState: !needsState }))
  const loaded: Loaded = { failed: [], rows: new Map() }
  for await (const result of loadEach(store, wanted)) {
    const { timer } = result
    if (timer === undefined || timer.attempts === 0 || !targets.some(({ id }) => id === timer.id)) continue
    const { body: _body, ...entry } = timer
    loaded.failed.push(entry)
    if (!loaded.rows.has(timer.path)) loaded.rows.set(timer.path, result)
  }
  return loaded
}

/** Returns the ids of the timers that are due now. */
async function makeDue(store: Store, timers: readonly TimerEntry[]): Promise<string[]> {
  const now = Math.floor(wallTime())
  // A replica may be about to begin work that is due, so that is left as it is.
  const dueIds = timers.filter(({ due }) => due <= now).map(({ id }) => id)
  const swaps = timers
    .filter(({ due }) => due > now)
    .map((from) => ({ from, to: { ...from, due: now, attempts: isParked(from) ? 0 : from.attempts } }))
  if (swaps.length === 0) return dueIds
  if (store.swapTimers !== undefined) return [...dueIds, ...(await store.swapTimers(swaps, true))]
  for (const { to } of swaps) await store.postpone(to)
  return timers.map(({ id }) => id)
}

/** Returns the ids of the timers that it has deleted. */
async function remove(store: Store, timers: readonly TimerEntry[], rows: Loaded['rows']): Promise<string[]> {
  if (timers.length === 0) return []
  const byPath = Map.groupBy(timers, ({ path }) => path)
  const writes = Array.from(byPath, ([path, own]) => {
    const fired = { name: own[0]!.name, id: own[0]!.id }
    return writeOver(path, rows.get(path)!, { fired, deleteTimers: own.map(({ name }) => name) })
  })
  const applied = await store.commit(writes)
  return applied.flatMap((path) => byPath.get(path)!.map(({ id }) => id))
}
