import type { HistoryEntry } from '../../../node/history/history-entry.ts'
import type { HistoryGap } from '../history-types.ts'
import type { EntryFilter } from './entry-filter.ts'

/** Read access to one host's store, on this machine or through a root. */
export interface HistorySource {
  list(filter: EntryFilter): Promise<Listing>
  /** @param start the number of the first entry wanted */
  read(segment: SegmentRef, filter: EntryFilter, start: number): Promise<Page>
  bytes(segment: SegmentRef): Promise<Uint8Array>
}

export interface Page {
  readonly entries: readonly HistoryEntry[]
  readonly gaps: readonly HistoryGap[]
}

/** The contents of a store. Its page holds the entries that are not sealed yet. */
export interface Listing extends Page {
  readonly host: string
  /** The id of the host's own log. */
  readonly own: string | undefined
  /** Of all logs, each oldest first. */
  readonly segments: readonly Segment[]
}

/** A segment as far as it was written when it was listed. */
export interface SegmentRef {
  readonly log: string
  readonly name: string
  readonly size: number
}

export interface Segment extends SegmentRef {
  /** The machine that sealed it. */
  readonly host: string
  /** The lowest and highest stamp. */
  readonly from: string
  readonly to: string
  /** The number of its first entry, and the one after its last. Both are 0 if no seal can be read. */
  readonly first: number
  readonly next: number
}
