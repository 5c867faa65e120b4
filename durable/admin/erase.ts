// Erases entities for good. No progress is stored: to finish an interrupted erase, run it again.
import { pause } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import type { Erased, EraseOptions } from '../kind/query-types.ts'
import { ERASED_RESULT, pathOf, STORE_PAGE } from '../store/format.ts'
import { isRequest } from '../store/inbox.ts'
import { listPages } from '../store/paging.ts'
import type { TextRange } from '../store/store-queries.ts'
import { type Store, type StoredRow, type StoredTimer, StoreFailed, type StoreWrite } from '../store/store.ts'
import { isInRange, prefixRange, textAfter } from '../store/text-order.ts'
import { isWork, readTimer } from '../store/timer-status.ts'
import { descendantsOf, sendsAtDeletion } from '../workflow/read/erase-runs.ts'
import { isQueueRow } from './queue-rows.ts'

/** How often `erase` goes over its keys while calls keep writing them. It then fails with `ENTITY_BUSY`. @limit Internal */
const MAX_ERASE_PASSES = 20
/** A replica cancels an attempt at its next poll after the timer is gone. */
const CANCEL_MS = 1.5 * ENTITY_POLL_MS

interface Eraser {
  readonly store: Store
  readonly onDeleted: ((path: string) => void) | undefined
  /** Whether the paths are those of a run's descendants. */
  readonly isTree: boolean
}

export const NOTHING_ERASED: Erased = { entities: 0, timers: 0, results: 0 }

export function addErased(a: Erased, b: Erased): Erased {
  return { entities: a.entities + b.entities, timers: a.timers + b.timers, results: a.results + b.results }
}

/** The paths that checked options select. The range begins with their common prefix. @throws InvalidArgument */
export function pathsToErase(kind: string, { key, prefix = '' }: EraseOptions): TextRange {
  if (key === undefined) return prefixRange(pathOf(kind, prefix))
  const path = pathOf(kind, key)
  return { from: path, to: textAfter(path) }
}

/**
 * Yields what each step has removed.
 *
 * @param onDeleted gets the path of each deleted row
 * @throws StoreFailed, or GreenroomError `ENTITY_BUSY`
 */
export async function* erase(
  store: Store,
  paths: TextRange,
  onDeleted?: (path: string) => void,
): AsyncGenerator<Erased> {
  if (store.eraseTimers === undefined || store.eraseResults === undefined)
    throw new StoreFailed(
      `the store ${store.location} cannot erase: give it the methods eraseTimers() and eraseResults()`,
    )

  const eraser = { store, onDeleted, isTree: false }
  const isEmpty = yield* eraseUntilEmpty(eraser, paths)
  const { findOrphans } = await import('./find-orphans.ts')
  for await (const tree of findOrphans(store, paths)) yield* eraseTree(eraser, tree)
  yield* eraseResults(store, paths)
  if (!isEmpty) throw keptBusy()
}

async function* eraseTree(eraser: Eraser, paths: TextRange): AsyncGenerator<Erased> {
  const isEmpty = yield* eraseUntilEmpty({ ...eraser, isTree: true }, paths)
  if (!isEmpty) throw keptBusy()
}

function keptBusy(): Error {
  return new GreenroomError(
    'ENTITY_BUSY',
    `these keys were erased ${MAX_ERASE_PASSES} times, but calls or sends keep writing them: stop those, and erase again`,
  )
}

/** Repeats until a pass finds nothing, because running work can write erased keys again. Returns false at the limit of passes. */
async function* eraseUntilEmpty(eraser: Eraser, paths: TextRange): AsyncGenerator<Erased, boolean> {
  for (let pass = 0; pass < MAX_ERASE_PASSES; pass++) {
    const timers = yield* eraseTimers(eraser.store, paths)
    const hadRows = yield* eraseRows(eraser, paths)
    if (timers.wasRunning) await pause(CANCEL_MS, { timer: startRealTimer, scopes: [currentScope()] })
    if (!timers.hadAny && !hadRows) return true
  }
  return false
}

/** Erases the timers, sends and journals of the paths. They go before the rows, so that the keys become quiet. */
async function* eraseTimers(
  store: Store,
  paths: TextRange,
): AsyncGenerator<Erased, { hadAny: boolean; wasRunning: boolean }> {
  const outcome = { hadAny: false, wasRunning: false }
  for (;;) {
    await currentScope().checkpoint()
    const timers = await store.eraseTimers!(paths)
    outcome.hadAny ||= timers.length > 0
    outcome.wasRunning ||= timers.some((timer) => readTimer(timer).type === 'running')
    yield { ...NOTHING_ERASED, timers: timers.filter((timer) => isWork(timer) || isRequest(timer)).length }
    // Waiting for an empty answer would never end while sends keep arriving.
    if (timers.length < STORE_PAGE) return outcome
  }
}

/** Deletes rows, and returns whether there were any. A row that changes meanwhile is left to the next pass. */
async function* eraseRows(eraser: Eraser, paths: TextRange): AsyncGenerator<Erased, boolean> {
  const { store, onDeleted, isTree } = eraser
  let hadRows = false
  for await (const page of listPages(store, paths.from)) {
    await currentScope().checkpoint()
    const rows = page.filter(({ path }) => isInRange(path, paths))
    if (rows.length === 0) break
    hadRows = true
    // A run's descendants go first, so that none outlives it. If it starts more meanwhile, its deletion is refused.
    for (const tree of rows.flatMap(descendantsOf)) yield* eraseTree(eraser, tree)
    const deleted = await store.commit(rows.map((row) => deletionOf(row, sendsAtDeletion(row, !isTree))))
    for (const path of deleted) onDeleted?.(path)
    const ofQueue = new Set(rows.filter(isQueueRow).map(({ path }) => path))
    yield { ...NOTHING_ERASED, entities: deleted.filter((path) => !ofQueue.has(path)).length }
  }
  return hadRows
}

/** Erases the results in receipts. The receipts stay until they expire, so that a repeated call does not run again. */
async function* eraseResults(store: Store, paths: TextRange): AsyncGenerator<Erased> {
  let cursor: string | undefined
  do {
    await currentScope().checkpoint()
    const step = await store.eraseResults!(paths, ERASED_RESULT, cursor)
    yield { ...NOTHING_ERASED, results: step.count }
    cursor = step.cursor
  } while (cursor !== undefined)
}

function deletionOf({ path, rev: base }: StoredRow, sends: readonly StoredTimer[]): StoreWrite {
  return {
    path,
    base,
    rev: 0,
    version: 0,
    state: undefined,
    receipts: [],
    clearsTimers: true,
    deleteTimers: [],
    setTimers: sends,
  }
}
