// Replays open runs for `greenroom runs check`. It needs no replica, and only reads the store.
import type { Kind } from '../../kind/kind.ts'
import { OPEN_STATUSES } from '../../kind/run-state.ts'
import { pathOf } from '../../store/format.ts'
import { openStore } from '../../store/open-store.ts'
import type { Store } from '../../store/store.ts'
import type { LoadTimer } from '../format/journal.ts'
import { decodeRun } from '../format/local-calls.ts'
import type { FoundRun } from '../format/run-finder.ts'
import { isOpen } from '../format/run.ts'
import { StoredRuns } from '../read/stored-runs.ts'
import { dryReplay } from '../replay/dry-replay.ts'
import type { ReplayedRun } from './trial-channel.ts'

/** @throws StoreFailed */
export async function* replayStoredRuns(kind: Kind, url: string, from: readonly string[]): AsyncGenerator<ReplayedRun> {
  await using store = await openStore(url, { from: [kind.meta.url, ...from], create: false })
  const replayed = new Set<string>()
  for await (const found of new StoredRuns(store, kind.name).all(OPEN_STATUSES)) {
    if (replayed.has(found.key) || !isOpen(found.run)) continue
    replayed.add(found.key)
    yield await replay(store, kind, found)
  }
}

async function replay(store: Store, kind: Kind, { key, run }: FoundRun): Promise<ReplayedRun> {
  let lacksPage = false
  const loadTimer: LoadTimer = async ({ path, name }) => {
    const { timer } = (await store.load([{ path, timer: name }]))[0]!
    lacksPage ||= timer === undefined
    return timer
  }
  const warnings: string[] = []
  let problem = await dryReplay(loadTimer, kind, { key, run }, (text) => warnings.push(text))
  if (lacksPage) {
    // The run may have restarted meanwhile, or ended and been deleted.
    const latest = decodeRun((await store.load([{ path: pathOf(kind.name, key) }]))[0]!.state)
    if (latest.id !== run.id) return isOpen(latest) ? await replay(store, kind, { key, run: latest }) : { key }
    problem = 'a page of its journal is not in the store'
  }
  // A run that is stuck already blocks no deploy.
  if (run.status === 'stuck' && problem !== undefined) return { key, warning: `would stay stuck, because ${problem}` }
  return { key, problem, warning: warnings[0] }
}
