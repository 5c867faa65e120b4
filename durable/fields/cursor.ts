// A cursor is a place in an order: the sorted fields and the path of the last result. No replica keeps anything for it.
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { Position } from '../store/match-rows.ts'
import type { StoreQuery } from '../store/store-queries.ts'

type Order = StoreQuery['order']

export function cursorOf({ path, values }: Position, order: Order): string {
  const parts = [describeOrder(order), path, ...order.map(({ field }) => values[field])]
  return Buffer.from(JSON.stringify(parts)).toString('base64url')
}

/** @throws InvalidArgument */
export function readCursor(cursor: string, kind: string, order: Order): Position {
  const [ofOrder, path, ...texts] = parse(cursor)
  if (path?.startsWith(`${kind}/`) !== true)
    throw new InvalidArgument(`cursor is not from a list of '${kind}': give the whole 'cursor' of the last result`)
  if (ofOrder !== describeOrder(order) || texts.length !== order.length)
    throw new InvalidArgument('cursor is from a list with another orderBy: give the same one, or leave the cursor out')
  return { path, values: Object.fromEntries(order.map(({ field }, at) => [field, texts[at]!])) }
}

function describeOrder(order: Order): string {
  return order.map(({ field, isDescending }) => (isDescending ? `-${field}` : field)).join()
}

/** Returns a cursor's parts, or none unless all are texts that a store can take. */
function parse(cursor: string): string[] {
  try {
    const parts: unknown = JSON.parse(Buffer.from(cursor, 'base64url').toString())
    return Array.isArray(parts) && parts.every(isStorable) ? parts : []
  } catch {
    // The caller reports that it is no cursor.
    return []
  }
}

function isStorable(text: unknown): text is string {
  return typeof text === 'string' && text.isWellFormed() && !text.includes('\0')
}
