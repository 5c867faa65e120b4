import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionType, type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { storedText } from '../store/format.ts'
import { MAX_ENTITY_ID_BYTES, type QueryRequest } from './protocol.ts'
import type { EntityFilter, EntityQuery, EraseOptions } from './query-types.ts'

/** fields/read-query.ts checks what is inside, when a query runs. */
const byField = <T>(given: unknown): T => given as T

export const COUNT_OPTIONS: OptionTypes<EntityFilter> = { prefix: option.string(), where: byField }
export const LIST_OPTIONS: OptionTypes<EntityQuery> = {
  ...COUNT_OPTIONS,
  after: option.string(),
  orderBy: byField,
  limit: option.number('a whole number from 0', (value) => Number.isSafeInteger(value) && value >= 0),
  cursor: option.string(),
}
export const REQUEST_OPTIONS: OptionTypes<QueryRequest> = { ...LIST_OPTIONS, count: option.boolean }
const ERASE_OPTIONS: OptionTypes<EraseOptions> = { prefix: option.string(), key: option.string(), all: option.boolean }

/** Whether checked options need more than the plain list, which every store has. */
export function isQuery(request: QueryRequest): boolean {
  return Object.keys(request).some((name) => name !== 'prefix' && name !== 'after')
}

/** @throws InvalidArgument unless the options select keys in exactly one way */
export function readEraseOptions(given: unknown): EraseOptions {
  const { prefix, key, all = false } = readOptions('erase', (given ?? {}) as EraseOptions, ERASE_OPTIONS)
  if ([prefix !== undefined, key !== undefined, all].filter(Boolean).length !== 1)
    throw new InvalidArgument("erase needs exactly one of 'prefix', 'key' and 'all: true', as in { prefix: 'acme/' }")
  const narrower = all ? ['key', 'prefix'] : key === undefined ? ['key'] : []
  const unset = narrower.find((name) => name in (given as object))
  if (unset !== undefined)
    throw new InvalidArgument(
      `'${unset}' of erase has no value, which would erase more keys: leave it out if you mean that`,
    )
  if (prefix === '')
    throw new InvalidArgument('an empty prefix would erase every key: if you mean that, give { all: true }')
  return prefix === undefined ? (key === undefined ? { all } : { key }) : { prefix }
}

export const idType: OptionType<string> = (id, path) => {
  // An empty id is usually a missing one, and would give all calls the first one's result.
  if (storedText(id, path, MAX_ENTITY_ID_BYTES) === '') throw new InvalidArgument(`${path} is empty: leave it out`)
  return id as string
}

/**
 * Reads the first argument of a call from the command or a page. `pathOf` checks the key.
 *
 * @param to a key, or `{ key, id }`
 */
export function readAddress(to: unknown): { readonly key: string; readonly id?: string } {
  const given = (typeof to === 'object' && to !== null ? to : { key: to }) as { key: string; id?: unknown }
  // A misspelt id would let a repeated call run again.
  const other = Object.keys(given).find((name) => name !== 'key' && name !== 'id')
  if (other !== undefined)
    throw new InvalidArgument(`the first argument must be a key or { key, id }, but it has ${showGiven(other)}`)
  const key = Number.isSafeInteger(given.key) ? String(given.key) : given.key
  return given.id === undefined || given.id === null ? { key } : { key, id: idType(given.id, 'id') }
}
