// Replays open runs for `greenroom runs check`. It needs no replica, and only reads the store.
import { readDeclaration } from '../../fields/declaration.ts'
import { readQuery } from '../../fields/read-query.ts'
import { loadRows } from '../../fields/stale-rows.ts'
import type { Kind } from '../../kind/kind.ts'
import { OPEN_STATUSES } from '../../kind/run-state.ts'
import { pathOf, splitPath, STORE_PAGE } from '../../store/format.ts'
import { RUN_INDEXES } from '../../store/index-use.ts'
import { openStore } from '../../store/open-store.ts'
import type { StoreQuery } from '../../store/store-queries.ts'
import type { Store, StoredRow } from '../../store/store.ts'
import { dryReplay } from '../replay/dry-replay.ts'
import type { LoadTimer } from '../format/journal.ts'
import { decodeRun } from '../format/local-calls.ts'
import type { FoundRun } from '../format/run-finder.ts'
import { isOpen } from '../format/run.ts'
import type { ReplayedRun } from './trial-channel.ts'

/** @throws StoreFailed */
export async function* replayStoredRuns(kind: Kind, url: string, from: readonly string[]): AsyncGenerator<ReplayedRun> {
  await using store = await openStore(url, { from: [kind.meta.url, ...from], create: false })
  const replayed = new Set<string>()
  for await (const found of findRuns(store, kind.name)) {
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
    // It may have restarted, or ended and been deleted.
    const latest = decodeRun((await store.load([{ path: pathOf(kind.name, key) }]))[0]!.state)
    if (latest.id !== run.id) return isOpen(latest) ? await replay(store, kind, { key, run: latest }) : { key }
    problem = 'a page of its journal is not in the store'
  }
  // A run that is stuck already blocks no deploy.
  if (run.status === 'stuck' && problem !== undefined) return { key, warning: `would stay stuck, because ${problem}` }
  return { key, problem, warning: warnings[0] }
}

/** Yields all open runs, and the rows that lack fields, as after an import. Some may come twice. */
async function* findRuns(store: Store, workflow: string): AsyncGenerator<FoundRun> {
  const { declaration } = await readDeclaration(store, workflow)
  if (declaration === undefined) return yield* listRuns(store, workflow)
  // One query for all statuses misses no run that changes its status meanwhile.
  const query: StoreQuery = {
    ...readQuery(workflow, { where: { status: { in: OPEN_STATUSES } }, orderBy: { startedAt: 'desc' } }),
    version: declaration.version,
    acceptsAnyVersion: true,
    index: RUN_INDEXES[0],
    limit: STORE_PAGE,
  }
  let page = await store.queryByFields!(query)
  if (page.stale.length >= STORE_PAGE) return yield* listRuns(store, workflow)
  for await (const row of loadRows(store, page.stale)) yield asFoundRun(row)
  while (page.rows.length > 0) {
    yield* page.rows.map(asFoundRun)
    page = await store.queryByFields!({ ...query, after: page.rows.at(-1) })
  }
}

async function* listRuns(store: Store, workflow: string): AsyncGenerator<FoundRun> {
  const prefix = `${workflow}/`
  for (let rows = await store.list(prefix); rows.length > 0; rows = await store.list(prefix, rows.at(-1)!.path))
    yield* rows.map(asFoundRun)
}

function asFoundRun({ path, state }: StoredRow): FoundRun {
  return { key: splitPath(path).key, run: decodeRun(state) }
}
