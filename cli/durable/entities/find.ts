// `entities list` with a query. The command has none of the kind's code, so it relies on the stored fields alone.
import { badOption, CommandError, EXIT } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import { pause } from '../../../node/async/wait-at-most.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { isQueueRow } from '../../../durable/admin/queue-rows.ts'
import { chooseIndex } from '../../../durable/fields/choose-index.ts'
import { cursorOf } from '../../../durable/fields/cursor.ts'
import { layoutOf, readDeclaration } from '../../../durable/fields/declaration.ts'
import { fieldNamed, readFilters } from '../../../durable/fields/read-filters.ts'
import { readPage } from '../../../durable/fields/read-page.ts'
import { type Query, readQuery } from '../../../durable/fields/read-query.ts'
import { describeRepair } from '../../../durable/fields/stale-rows.ts'
import { type BulkStore, splitPath, STORE_PAGE } from '../../../durable/store/format.ts'
import { type FoundRow, isFullPage } from '../../../durable/store/match-rows.ts'
import type { FieldLayout, StoreQuery } from '../../../durable/store/store-queries.ts'
import type { StoredRow } from '../../../durable/store/store.ts'
import { isInRange } from '../../../durable/store/text-order.ts'
import { showKey } from '../show-stored.ts'
import type { StoreOptions } from './declare.ts'

/** How long `entities list --where` waits for a replica to repair stale fields. @limit Internal */
const REPAIR_WAIT_MS = 5_000
const REPAIR_CHECK_MS = 250

type Options = StoreOptions['list']

/** Prints the matches a page at a time. Returns their number, and the option that continues the list, if there are more. */
export async function printMatches(
  store: BulkStore,
  kind: string,
  options: Options,
  print: (rows: readonly StoredRow[]) => Promise<void>,
): Promise<{ count: number; next: string | undefined }> {
  const { declaration } = await readDeclaration(store, kind)
  if (declaration === undefined)
    throw badOption(
      `${store.location} has no fields of '${kind}': give entity() the option 'fields', and start a replica`,
    )
  const query = queryOf(options, layoutOf(kind, declaration))
  const request = { ...query, version: declaration.version, index: chooseIndex(declaration.indexes, query) }
  for (let [count, { after }] = [0, query]; ;) {
    const left = options.limit - count
    // One more row shows whether the list goes on.
    const limit = Math.min(left + 1, STORE_PAGE)
    const page = await currentPage(store, { ...request, after, limit })
    const rows = page.slice(0, left)
    const entities = rows.filter((row) => !isQueueRow(row))
    await print(entities)
    count += entities.length
    after = rows.at(-1) ?? after
    if (page.length > left && count === options.limit)
      return { count, next: `--cursor=${cursorOf(after!, query.order)}` }
    if (!isFullPage(page, limit)) return { count, next: undefined }
  }
}

function queryOf({ prefix, after, where = [], orderBy = [], cursor }: Options, layout: FieldLayout): Query {
  const order = orderBy.map((word) => {
    const [name = '', direction = 'asc'] = word.split(/[: ]/)
    return [fieldNamed(name, layout).name, direction]
  })
  return readQuery(layout.kind, {
    prefix: prefix && readKey(prefix, '--prefix'),
    after: after && readKey(after, '--after'),
    where: readFilters(where, layout),
    orderBy: Object.fromEntries(order) as Record<string, 'asc' | 'desc'>,
    cursor,
  })
}

/** @throws CommandError `FIELDS_STALE` if a stale row might match */
async function currentPage(store: BulkStore, query: StoreQuery): Promise<FoundRow[]> {
  const deadline = performance.now() + REPAIR_WAIT_MS
  let named: string | undefined
  do {
    await currentScope().checkpoint()
    const { rows, stale } = await readPage(store, query)
    named = stale.find((path) => isInRange(path, query))
    if (stale.length < STORE_PAGE && named === undefined) return rows
    await pause(REPAIR_CHECK_MS, { scopes: [currentScope()] })
  } while (performance.now() < deadline)
  const progress = await describeRepair(store, query.kind, query.version)
  const cure =
    "'greenroom doctor' shows if 'fields' fails on a state. Otherwise a running replica of the kind repairs them, so start one or try again"
  const example = named === undefined ? '' : `, and ${showKey(splitPath(named).key)} has none`
  throw new CommandError('FIELDS_STALE', EXIT.failed, `${progress}${example}: ${cure}`)
}
