import { types } from 'node:util'

/** A refused value is not shown if it has more entries, or a bigint with more digits. */
const MAX_SHOWN_SIZE = 1_000
const MAX_SHOWN_BIGINT = 10n ** BigInt(MAX_SHOWN_SIZE)

/** Whether `inspect` at depth 0 could take long. A peer's bigint of a few megabytes would block for seconds. */
export function isSlowToShow(value: unknown): boolean {
  return isLarge(value) || partsOf(value).some(isLarge)
}

/** Plain strings and bytes do not count, because `inspect` shortens them first. */
function isLarge(value: unknown): boolean {
  const plain: unknown = types.isBoxedPrimitive(value) ? (value as object).valueOf() : value
  if (typeof plain === 'bigint') return plain >= MAX_SHOWN_BIGINT || plain <= -MAX_SHOWN_BIGINT
  if (typeof plain === 'string') return plain !== value && plain.length > MAX_SHOWN_SIZE
  return hasParts(value) && sizeOf(value) > MAX_SHOWN_SIZE
}

function hasParts(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value) && !types.isProxy(value)
}

function sizeOf(object: object): number {
  if (types.isMap(object) || types.isSet(object)) return object.size
  return Array.isArray(object) ? object.length : Object.keys(object).length
}

/** The entries and properties of a value. Runs no getters. */
function partsOf(value: unknown): unknown[] {
  if (!hasParts(value)) return []
  if (types.isMap(value) || types.isSet(value)) return [...value.entries()].flat()
  return Object.values(Object.getOwnPropertyDescriptors(value)).map((property): unknown => property.value)
}
