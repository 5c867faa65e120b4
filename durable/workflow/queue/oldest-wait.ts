// Finds out how long the oldest queued run has waited. No index has that time, but a run is never queued before its start.
import { wallTime } from '../../../node/scopes/clock.ts'
import type { Kind } from '../../kind/kind.ts'
import type { RunFinder } from '../format/run-finder.ts'
import { readRun } from '../format/read-run.ts'

/** The most queued runs that are read, in the order of their starts. @limit Internal */
const MAX_AGED_RUNS = 1_000
const PAGE_RUNS = 50
/** The age may be too low by this much, so that a burst of starts need not be read. */
const PRECISION_MS = 1_000

/** Returns milliseconds, or null if no run is queued. @throws StoreFailed */
export async function readOldestWait(finder: RunFinder, kind: Kind): Promise<number | null> {
  const query = { where: { status: 'queued' }, orderBy: { startedAt: 'asc' }, limit: MAX_AGED_RUNS } as const
  const now = wallTime()
  let oldest: number | undefined
  for await (const { run } of finder.find(kind, query, PAGE_RUNS)) {
    oldest = Math.min(oldest ?? now, readRun(run).queuedAt)
    if (run.ticket / 1_000 > oldest - PRECISION_MS) break
  }
  return oldest === undefined ? null : Math.round(now - oldest)
}
