import { stampOf } from '../../../node/history/hybrid-clock.ts'
import { sleep } from '../../../node/scopes/timeouts.ts'
import type { Checked } from '../../../node/input/read-options.ts'
import type { HistoryOptions } from '../history-types.ts'
import type { Page } from '../store/history-source.ts'
import { mergeStores } from './merge-stores.ts'
import { MeshStores } from './mesh-stores.ts'

/** How often `follow` polls for new entries. @limit Internal */
const HISTORY_POLL_MS = 500
/** Entries and gaps that a follower remembers, so that it yields each once. */
const MAX_REMEMBERED = 100_000

/** Implements `readHistory`, a page at a time. */
export async function* readPages(options: Checked<HistoryOptions>): AsyncGenerator<Page, void> {
  const { since, actors, types, follow = false } = options
  const filter = { from: since === undefined ? undefined : stampOf(Math.floor(Number(since))), actors, types }
  await using stores = new MeshStores(options)
  const cursors = new Map<string, number>()
  const isNewGap = firstSeen()
  // A follower sees most entries twice: in the spool, and sealed.
  const isNewEntry = firstSeen()
  for (let isFirst = true; ; isFirst = false) {
    for await (const { entries, gaps } of mergeStores(await stores.survey(filter), filter, cursors))
      yield {
        entries: follow ? entries.filter(({ id }) => isNewEntry(id)) : entries,
        gaps: gaps.filter(({ missing, host, why }) => (isFirst || missing !== 'expired') && isNewGap(host + why)),
      }
    if (!follow) return
    await sleep(HISTORY_POLL_MS)
  }
}

/** Returns a test of whether a key is not among the recent ones. */
function firstSeen(): (key: string) => boolean {
  let [older, newer] = [new Set<string>(), new Set<string>()]
  return (key) => {
    const isNew = !older.has(key) && !newer.has(key)
    newer.add(key)
    if (newer.size >= MAX_REMEMBERED) {
      older = newer
      newer = new Set()
    }
    return isNew
  }
}
