// Pages use this too, so it imports nothing from Node.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { EntityFilter } from './query-types.ts'

/**
 * Refuses a filter that a mistake, such as an unset variable, would widen to all tenants. Only callers check this, because
 * a replica may get `undefined` for options that were left out.
 *
 * @throws InvalidArgument
 */
export function checkFilter(taker: string, filter: EntityFilter): void {
  if (!isRecord(filter))
    throw new InvalidArgument(`the options of ${taker} must be an object, got ${showGiven(filter)}`)
  if ('prefix' in filter && (filter.prefix ?? null) === null)
    throw new InvalidArgument(
      `'prefix' of ${taker} is ${showGiven(filter.prefix)}, which would select everything: leave it out if you mean that`,
    )
  if (filter.where !== undefined && !isRecord(filter.where))
    throw new InvalidArgument(`where must be an object with an entry for each field, got ${showGiven(filter.where)}`)
}

/** A promise, a map or a function has no entries, and would pass for an empty filter. */
function isRecord(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Object]'
}
