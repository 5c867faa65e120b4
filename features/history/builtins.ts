import { GreenroomError, RemoteActorError } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { EntryFilter } from './store/entry-filter.ts'
import type { Listing, Page, SegmentRef } from './store/history-source.ts'

export interface CopyReply {
  /** The id of the keeper's own log, which identifies its host. */
  readonly keeper: string
  /** The head of its copy; undefined while it is busy. */
  readonly head: string | undefined
}

/**
 * Returns `{ host, own, segments, entries, gaps }`: the host's own log id, all its segments as
 * `{ log, name, size, host, from, to, first, next }`, and its unsealed entries. `filter` is
 * `{ from?, to?, actors?, subjects?, types? }`. Without a history, this and the next two fail with `NO_HISTORY`.
 */
export const HISTORY_LIST = defineBuiltin({
  name: 'historyList',
  needs: 'see',
  args: [['filter', unchecked<EntryFilter>()]],
  result: returns<Listing>(),
})

/** Returns `{ entries, gaps }` of the segment `{ log, name, size }`, from entry number `start`. */
export const HISTORY_READ = defineBuiltin({
  name: 'historyRead',
  needs: 'see',
  args: [
    ['segment', unchecked<SegmentRef>()],
    ['filter', unchecked<EntryFilter>()],
    ['start', option.integer(0, Number.MAX_SAFE_INTEGER)],
  ],
  result: returns<Page>(),
})

/** Returns the segment's bytes. */
export const HISTORY_BYTES = defineBuiltin({
  name: 'historyBytes',
  needs: 'see',
  args: [['segment', unchecked<SegmentRef>()]],
  result: returns<Uint8Array>(),
})

/**
 * Appends up to 512 KiB of signed batches if the copy's head is `after`. Returns `{ keeper, head? }`: its own log id, and
 * the copy's head unless it is busy. Without a history it returns `null`.
 */
export const HISTORY_COPY = defineBuiltin({
  name: 'historyCopy',
  needs: 'membership',
  args: [
    ['log', unchecked<string>()],
    ['after', unchecked<string>()],
    ['batches', unchecked<Uint8Array>()],
  ],
  result: returns<CopyReply | null>(),
})

/** Whether a call failed because the root has history off. */
export function keepsNoHistory(error: unknown): boolean {
  const refusal = error instanceof RemoteActorError ? error.cause : error
  return refusal instanceof GreenroomError && refusal.code === 'NO_HISTORY'
}
