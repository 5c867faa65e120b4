// Replays open runs for `greenroom runs check`. It needs no replica, and only reads the store.
import { chooseIndex } from '../fields/choose-index.ts'
import { readDeclaration } from '../fields/declaration.ts'
import { readQuery } from '../fields/read-query.ts'
import { loadRows } from '../fields/stale-rows.ts'
import type { Kind } from '../kind/kind.ts'
import type { EntityQuery } from '../kind/query-types.ts'
import { splitPath, STORE_PAGE } from '../store/format.ts'
import { RUN_INDEXES } from '../store/index-use.ts'
import { openStore } from '../store/open-store.ts'
import type { StoreQuery } from '../store/store-queries.ts'
import type { Store, StoredRow } from '../store/store.ts'
import { dryReplay } from './dry-replay.ts'
import type { LoadTimer } from './journal.ts'
import { decodeRun } from './local-calls.ts'
import type { FoundRun } from './run-finder.ts'
import type { ReplayedRun } from './trial-channel.ts'
import { sampleOpenRuns } from './trial-sample.ts'

/** Besides a trial's sample, `runs check` replays up to this many of the newest runs of each status. @limit Internal */
const NEWEST_CHECKED_RUNS = 200
/** A run that is stuck already blocks no deploy. */
const CHECKED_STATUSES = ['queued', 'running', 'waiting']

/** @throws StoreFailed */
export async function* replayStoredRuns(kind: Kind, url: string, from: readonly string[]): AsyncGenerator<ReplayedRun> {
  await using store = await openStore(url, { from: [kind.meta.url, ...from], create: false })
  const loadTimer: LoadTimer = async ({ path, name }) => (await store.load([{ path, timer: name }]))[0]!.timer
  const replayed = new Set<string>()
  for await (const found of chooseRuns(store, kind.name)) {
    if (replayed.has(found.key) || !CHECKED_STATUSES.includes(found.run.status)) continue
    replayed.add(found.key)
    yield { key: found.key, problem: await dryReplay(loadTimer, kind, found) }
  }
}

/** Yields a sample of the rows that have fields, and all rows that lack them, as after an import. Some may come twice. */
async function* chooseRuns(store: Store, workflow: string): AsyncGenerator<FoundRun> {
  const { declaration } = await readDeclaration(store, workflow)
  if (declaration === undefined) return yield* listRuns(store, workflow)
  const { version } = declaration
  const find = async function* (options: EntityQuery): AsyncGenerator<FoundRun> {
    const { rows } = await store.queryByFields!(queryOf(workflow, version, options))
    yield* rows.map(asFoundRun)
  }
  yield* sampleOpenRuns(find)
  for (const status of CHECKED_STATUSES)
    yield* find({ where: { status }, orderBy: { startedAt: 'desc' }, limit: NEWEST_CHECKED_RUNS })
  const { stale } = await store.queryByFields!(queryOf(workflow, version, { where: { status: 'stuck' } }))
  if (stale.length >= STORE_PAGE) return yield* listRuns(store, workflow)
  for await (const row of loadRows(store, stale)) yield asFoundRun(row)
}

function queryOf(workflow: string, version: number, options: EntityQuery): StoreQuery {
  const query = readQuery(workflow, options)
  return {
    ...query,
    version,
    acceptsAnyVersion: true,
    index: chooseIndex(RUN_INDEXES, query),
    limit: options.limit ?? 0,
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
