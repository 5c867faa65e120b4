// A version follows from the text of `fields`. A helper that it calls can change while that text stays, so a starting
// replica also compares some stored fields with its own.
import { hash } from 'node:crypto'
import { areaLog } from '../../node/actor/log.ts'
import { STORE_PAGE } from '../store/format.ts'
import type { Store, StoredRow } from '../store/store.ts'
import { textAfter } from '../store/text-order.ts'
import type { Declaration } from './declaration.ts'
import type { KindFields } from './kind-fields.ts'
import { computeFields, wholeKind } from './stale-rows.ts'

/**
 * The version under which this replica writes fields. Replicas with the same code choose the same one.
 *
 * @param sample the kind's first rows
 * @throws StoreFailed
 */
export async function chooseVersion(
  store: Store,
  fields: KindFields,
  declared: Declaration | undefined,
  sample: readonly StoredRow[],
): Promise<number> {
  const { kind, code, names } = fields
  const version = declared?.code === code ? declared.version : versionOf(code)
  if (declared === undefined || sample.length === 0) return version

  const range = { to: textAfter(sample.at(-1)!.path) }
  const { rows } = await store.queryByFields!({
    ...wholeKind(kind.name, version),
    ...range,
    order: [],
    limit: STORE_PAGE,
  })
  const differences = await Array.fromAsync(rows, async (row) => {
    const own = await computeFields(store, fields, row)
    return own.type === 'refused' || names.some((name) => own.values[name] !== row.values[name])
  })
  if (!differences.includes(true)) return version
  areaLog('store').warn(
    `'fields' of '${kind.name}' has the same text as before, but gives other values, so all fields are computed again. It must depend only on the state, and not on the time. When a helper of it changes, change 'fieldsVersion' too`,
  )
  return versionOf(`${code} after ${version}`)
}

function versionOf(text: string): number {
  return 1 + (hash('sha256', text, 'buffer').readUInt32BE() % (2 ** 31 - 1))
}
