// Finds timers and sends with the methods that every store has.
import { duePages } from '../store/paging.ts'
import { type BulkStore, splitPath, STORE_PAGE } from '../store/format.ts'
import type { Store, TimerEntry } from '../store/store.ts'
import { DUE_BOUNDS, isParked, isWork } from '../store/timer-status.ts'

/** Timers of a kind that a replica searches for those of one key, if its store cannot list them. @limit Internal */
const MAX_SEARCHED_TIMERS = 20_000

export interface FoundTimers {
  readonly timers: TimerEntry[]
  /** False if a limit has ended the search. */
  readonly isComplete: boolean
}

export function parkedPages(store: Store, kinds: readonly string[]): AsyncGenerator<TimerEntry[]> {
  return duePages(store, kinds, DUE_BOUNDS.lastParked, DUE_BOUNDS.beforeParked)
}

/** Yields all parked work, and then all that is failing. Each comes once, also if the caller retries it meanwhile. */
export async function* failingPages(store: Store, kinds: readonly string[]): AsyncGenerator<TimerEntry[]> {
  const first = await store.failing(kinds)
  if (first.length < STORE_PAGE) return yield first.toSorted(parkedFirst)
  const seen = new Set<string>()
  // The second pass goes to the end, to find work that was parked after the first.
  for (const pages of [parkedPages(store, kinds), duePages(store, kinds, DUE_BOUNDS.lastParked)]) {
    for await (const page of pages) {
      const fresh = page.filter(({ id, attempts }) => attempts > 0 && !seen.has(id))
      for (const { id } of fresh) seen.add(id)
      yield fresh
    }
  }
}

/** Yields all work of a kind. */
export function allPages(store: Store, kind: string): AsyncGenerator<TimerEntry[]> {
  return duePages(store, [kind], DUE_BOUNDS.lastParked)
}

/** Up to 1,000 parked and 1,000 failing timers of each kind. It reads no others, so a replica can ask often. */
export async function firstFailing(store: Store, kinds: readonly string[]): Promise<FoundTimers> {
  const first = await store.failing(kinds)
  if (first.length < STORE_PAGE) return { timers: first.toSorted(parkedFirst), isComplete: true }
  const pages: TimerEntry[][] = []
  for (const kind of kinds) {
    const failing = kinds.length === 1 ? first : await store.failing([kind])
    pages.push(failing.filter((timer) => !isParked(timer)))
    pages.push(await store.due([kind], DUE_BOUNDS.lastParked, DUE_BOUNDS.beforeParked))
  }
  return { timers: distinct(pages.flat()), isComplete: pages.every(({ length }) => length < STORE_PAGE) }
}

/** The timers and sends of one key: those that have failed, and then the others in the order of `due`. */
export async function timersOfKey(
  store: Store & Partial<Pick<BulkStore, 'timersOf'>>,
  path: string,
): Promise<FoundTimers> {
  const listed = await store.timersOf?.(path)
  const { timers, isComplete } =
    listed === undefined
      ? await searchKind(store, path)
      : { timers: listed.filter(isWork), isComplete: listed.filter(isWork).length < STORE_PAGE }
  // Parked work is due last, so a limit would hide it first.
  const failing = isComplete ? [] : (await firstFailing(store, [splitPath(path).kind])).timers
  const all = distinct([...timers, ...failing.filter((timer) => timer.path === path)])
  return { timers: all.toSorted((a, b) => Math.sign(b.attempts) - Math.sign(a.attempts) || a.due - b.due), isComplete }
}

async function searchKind(store: Store, path: string): Promise<FoundTimers> {
  const timers: TimerEntry[] = []
  let searched = 0
  for await (const page of duePages(store, [splitPath(path).kind], DUE_BOUNDS.lastParked)) {
    timers.push(...page.filter((timer) => timer.path === path))
    searched += page.length
    if (searched >= MAX_SEARCHED_TIMERS) return { timers, isComplete: false }
  }
  return { timers, isComplete: true }
}

function distinct(timers: readonly TimerEntry[]): TimerEntry[] {
  return [...new Map(timers.map((timer) => [timer.id, timer])).values()].toSorted(parkedFirst)
}

/** Sorts parked timers first, and then by path and name. `due` is ignored, so that a list keeps its order between attempts. */
function parkedFirst(a: TimerEntry, b: TimerEntry): number {
  return Number(isParked(b)) - Number(isParked(a)) || compare(a.path, b.path) || compare(a.name, b.name)
}

function compare(a: string, b: string): number {
  return Number(a > b) - Number(a < b)
}
