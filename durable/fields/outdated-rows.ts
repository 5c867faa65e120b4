// A row is outdated if its fields have the current version, but this code computes others. The version follows from the
// text of `fields`, and so misses a change of a helper, a constant or a package.
import { pause } from '../../node/async/wait-at-most.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { STORE_PAGE } from '../store/format.ts'
import type { FoundRow } from '../store/match-rows.ts'
import type { Store } from '../store/store.ts'
import type { KindFields } from './kind-fields.ts'
import { computeFields, wholeKind } from './stale-rows.ts'

/** A comparison of all rows runs at full speed for this long, and after it has found an outdated one. */
const FULL_SPEED_MS = 1_000
/** Otherwise each page is followed by a pause this many times as long. */
const PAGE_REST_FACTOR = 4

/** @throws StoreFailed */
export async function findOutdated(store: Store, fields: KindFields, rows: readonly FoundRow[]): Promise<FoundRow[]> {
  const outdated: FoundRow[] = []
  for (const row of rows) {
    const own = await computeFields(store, fields, row)
    if (own.type === 'refused' || fields.names.some((name) => own.values[name] !== row.values[name])) outdated.push(row)
  }
  return outdated
}

/** Compares all rows, and makes the outdated ones stale. Queries and the repair then compute their fields. @throws StoreFailed */
export async function markOutdated(
  store: Store,
  fields: KindFields,
  version: number,
  isWanted: () => boolean,
): Promise<void> {
  const query = { ...wholeKind(fields.kind.name, version), order: [], limit: STORE_PAGE }
  const otherVersion = version === 1 ? 2 : 1
  let restsFrom = performance.now() + FULL_SPEED_MS
  let after: FoundRow | undefined
  do {
    const began = performance.now()
    const { rows } = await store.queryByFields!({ ...query, after: after && { path: after.path, values: {} } })
    const outdated = await findOutdated(store, fields, rows)
    if (outdated.length > 0) {
      restsFrom = Infinity
      await store.setFields!(
        outdated.map(({ path, rev, values }) => ({ path, rev, fields: { version: otherVersion, values } })),
      )
    }
    after = rows.at(-1)
    await pause(began < restsFrom ? 0 : PAGE_REST_FACTOR * (performance.now() - began), { scopes: [currentScope()] })
  } while (after !== undefined && isWanted())
}
