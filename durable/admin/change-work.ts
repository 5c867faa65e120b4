import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { findHolder } from '../store/holds.ts'
import { loadEach } from '../store/paging.ts'
import type { Store, StoreRequest, StoreResult, StoreWrite, TimerEntry } from '../store/store.ts'
import { isParked, isWork } from '../store/timer-status.ts'
import { untilAccepted, writeOver } from './contended-write.ts'
import { statusOf } from './read-work.ts'
import type { WorkAct, WorkOutcome } from './work.ts'

/** Timers in one transaction. Their keys' states are in memory meanwhile. */
const CHANGED_AT_ONCE = 100

type Target = Pick<TimerEntry, 'path' | 'name' | 'id'>

interface Loaded {
  /** The targets that are still stored. */
  readonly timers: TimerEntry[]
  /** By path. No row was read later than its timers. So while a row keeps its revision, none of its timers was set again. */
  readonly rows: Map<string, StoreResult>
}

/** Retries failing and parked work, or drops any. Returns one outcome for each target, in order. @throws StoreFailed */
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
  const { timers, rows } = await loadTargets(store, targets, act === 'drop')
  const outcomes = new Map<string, WorkOutcome>(targets.map(({ id }) => [id, 'gone']))
  const chosen: TimerEntry[] = []
  for (const timer of timers) {
    const status = statusOf(timer)
    if (act === 'drop' || status === 'failing' || status === 'parked') chosen.push(timer)
    else if (timer.attempts > 0) outcomes.set(timer.id, 'running')
  }
  const accepted = new Set(act === 'drop' ? await remove(store, chosen, rows) : await makeDue(store, chosen))
  for (const { id } of chosen) outcomes.set(id, accepted.has(id) ? 'done' : 'busy')
  return outcomes
}

/** Loads rows and timers in one request, because a busy key could change between two. */
async function loadTargets(store: Store, targets: readonly Target[], needsState: boolean): Promise<Loaded> {
  const wanted = targets.map(({ path, name }) => ({ path, timer: name, skipsState: !needsState }))
  const loaded: Loaded = { timers: [], rows: new Map() }
  for await (const result of loadEach(store, wanted)) {
    const { timer } = result
    if (timer === undefined || !isWork(timer) || !targets.some(({ id }) => id === timer.id)) continue
    const { body: _body, ...entry } = timer
    loaded.timers.push(entry)
    loaded.rows.getOrInsert(timer.path, result)
  }
  return loaded
}

/** Returns the ids of the timers that are due now. */
async function makeDue(store: Store, timers: readonly TimerEntry[]): Promise<string[]> {
  // This machine's clock may be ahead.
  const now = Math.floor(Math.min(wallTime(), (await store.time?.()) ?? Infinity))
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
  const writes = await Promise.all(
    Array.from(byPath, async ([path, own]) => await removalOf(store, own, path, rows.get(path)!)),
  )
  const applied = await store.commit(writes)
  return applied.flatMap((path) => byPath.get(path)!.map(({ id }) => id))
}

/**
 * The write that deletes timers. If an attempt of another timer holds the key, the revision stays, because a new one
 * would make the store refuse that attempt.
 */
async function removalOf(
  store: Store,
  timers: readonly TimerEntry[],
  path: string,
  row: StoreResult,
): Promise<StoreWrite> {
  const { name, id } = timers[0]!
  const write = writeOver(path, row, { fired: { name, id }, deleteTimers: timers.map((timer) => timer.name) })
  if (timers.some((timer) => statusOf(timer) === 'running')) return write
  const load = async (request: StoreRequest): Promise<StoreResult> => (await store.load([request]))[0]!
  const holder = await findHolder(load, path, row.rev)
  return holder !== undefined && statusOf(holder) === 'running' ? { ...write, rev: row.rev, state: undefined } : write
}
