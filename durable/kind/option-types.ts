// Checks of options that entities and workflows share.
import * as option from '../../node/input/option-types.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { type OptionType, type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import type { StepRetry } from './flow-types.ts'
import { IDEMPOTENT_MS, MAX_DELAY_MS } from './protocol.ts'

export const count = (expected: string): OptionType<number> =>
  option.number(expected, (value) => value >= 1 && value === Math.floor(value))
const constantDelay = option.milliseconds(0, MAX_DELAY_MS)

export const RETRY_TYPES: OptionTypes<StepRetry> = {
  attempts: count('a whole number from 1, which includes the first attempt'),
  timeoutMs: option.milliseconds(1, IDEMPOTENT_MS),
  delayMs: (given, path) =>
    typeof given === 'function'
      ? option.synchronous('read what it needs from the error')(given, path)
      : constantDelay(given, path),
}

/** The indexes of one kind, and the fields of one index. @limit Entities, with MAX_INDEX_FIELDS */
const MAX_INDEXES = 16
const MAX_INDEX_FIELDS = 8

/** The options that go with `fields`. */
export const FIELD_TYPES: OptionTypes<{ indexes?: readonly (readonly string[])[]; fieldsVersion?: number | string }> = {
  indexes: option.list(index, MAX_INDEXES),
  fieldsVersion: (version, path) => (typeof version === 'number' ? version : option.string()(version, path)),
}

function index(given: unknown, path: string): readonly string[] {
  if (typeof given === 'string')
    throw new InvalidArgument(`${path} must be a list of fields, as in indexes: [[${showGiven(given)}]]`)
  const names = option.list(option.string(), MAX_INDEX_FIELDS)(given, path)
  if (names.length > 0 && new Set(names).size === names.length) return names
  throw new InvalidArgument(`${path} must name at least one field, and each only once, got ${showGiven(given)}`)
}

/** A delay that, read as a timestamp, is this close to now was probably meant as one. */
const TIMESTAMP_MS = 10 * 365.25 * 24 * 60 * 60 * 1_000

export function looksLikeTimestamp(when: unknown, now: number): boolean {
  return typeof when === 'number' && when > TIMESTAMP_MS && Math.abs(when - now) < TIMESTAMP_MS
}
