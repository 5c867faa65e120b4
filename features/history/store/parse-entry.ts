import type { HistoryEntry, StoredEntry } from '../../../node/history/history-entry.ts'
import { isRef } from '../../../nursery/events/observed.ts'

/** Returns undefined unless the line is an entry. Unknown types and fields are kept. */
export function parseEntry(line: string, host: string, number: number | undefined): HistoryEntry | undefined {
  try {
    const entry = JSON.parse(line) as StoredEntry & { host: string; number: number | undefined }
    entry.host = host
    entry.number = number
    return isEntry(entry) ? entry : undefined
  } catch {
    return undefined
  }
}

/** Checked by hand: a query reads every entry, and a shape would double its time. */
export function isEntry(value: unknown): value is HistoryEntry {
  if (typeof value !== 'object' || value === null) return false
  const { id, at, type, host, actor, subject, by, act, what, why, cause } = value as Record<string, unknown>
  return (
    typeof id === 'string' &&
    typeof at === 'number' &&
    typeof type === 'string' &&
    typeof host === 'string' &&
    isRef(actor) &&
    (subject === undefined || isRef(subject)) &&
    (by === undefined || isRef(by)) &&
    isText(act) &&
    isText(what) &&
    isText(why) &&
    isText(cause) &&
    !('missing' in value)
  )
}

function isText(value: unknown): boolean {
  return value === undefined || typeof value === 'string'
}
