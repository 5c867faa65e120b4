// An index of release 0.5.0 refuses a long text, and with it the whole statement. Until that index is replaced, such a row
// is stored without fields. Queries then compute them, as for any stale row.
import type { StoreWrite } from '../store.ts'

/** A key and its fields surely fit such an index up to this size. */
const OLD_INDEX_BYTES = 2_400
const LIMIT_EXCEEDED = '54000'

export function isRefusedByIndex(error: unknown): boolean {
  return (error as { cause?: { code?: string } }).cause?.code === LIMIT_EXCEEDED
}

export function hasLongFields({ path, fields }: Pick<StoreWrite, 'path' | 'fields'>): boolean {
  return fields !== undefined && Buffer.byteLength(path + Object.values(fields.values).join('')) > OLD_INDEX_BYTES
}
