// A row is stale if it lacks fields of the current version. Its fields are then computed from its state.
import { describeError } from '../../node/errors/errors.ts'
import type { Refusal } from '../kind/protocol.ts'
import { fromBytes, splitPath } from '../store/format.ts'
import { loadEach } from '../store/paging.ts'
import type { StoreFilter } from '../store/store-queries.ts'
import { type Store, type StoredRow, StoreFailed } from '../store/store.ts'
import { prefixRange } from '../store/text-order.ts'
import { refuseNewer, stateOf } from '../transaction/transaction.ts'
import type { FieldValues, KindFields } from './kind-fields.ts'

/** Yields the rows that still exist. @throws StoreFailed */
export async function* loadRows(store: Store, paths: readonly string[]): AsyncGenerator<StoredRow> {
  let at = 0
  for await (const { rev, version, state } of loadEach(
    store,
    paths.map((path) => ({ path })),
  )) {
    const path = paths[at++]!
    if (state !== undefined) yield { path, rev, version, state }
  }
}

export type ComputedFields =
  | { readonly type: 'computed'; readonly values: FieldValues }
  | { readonly type: 'refused'; readonly refusal: Refusal }

/** Returns the fields of a stored row, or why this code cannot compute them. @throws StoreFailed */
export async function computeFields(store: Store, fields: KindFields, row: StoredRow): Promise<ComputedFields> {
  const { path, version } = row
  const { kind } = fields
  const tooNew = refuseNewer(kind, path, version)
  if (tooNew !== undefined) return { type: 'refused', refusal: tooNew }
  try {
    const stored = stateOf(kind, { version, state: fromBytes(row.state) })
    const state = kind.runRows?.lacksArguments(stored) ? await kind.runRows.withArguments(stored, path, store) : stored
    return { type: 'computed', values: fields.valuesOf(path, state) }
  } catch (error) {
    if (error instanceof StoreFailed) throw error
    const what = `the fields of ${kind.name} ${JSON.stringify(splitPath(path).key)} cannot be computed`
    const message = `${what} (${describeError(error)}): correct 'fields' or that state`
    return { type: 'refused', refusal: { code: 'FIELDS_FAILED', message } }
  }
}

export function wholeKind(kind: string, version: number): StoreFilter {
  return { kind, version, ...prefixRange(`${kind}/`), where: [] }
}

/** Says how far the repair is. It reads all rows of the kind. @throws StoreFailed */
export async function describeRepair(store: Store, kind: string, version: number): Promise<string> {
  const { count: current } = await store.countByFields!(wholeKind(kind, version))
  const { count: all } = await store.countByFields!(wholeKind(kind, 0))
  return `only ${current} of the ${all} entities '${kind}' have current fields`
}
