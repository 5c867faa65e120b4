import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionType, type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import { storedText } from '../store/format.ts'
import type { EntityListOptions } from './entity-types.ts'
import { MAX_ENTITY_ID_BYTES } from './protocol.ts'

export const LIST_OPTIONS: OptionTypes<EntityListOptions> = { prefix: option.string(), after: option.string() }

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
