import { isSuppressed } from '../../../node/errors/is-error.ts'
import { isTemporal } from '../../../rpc/codec/temporal.ts'
import { CommandError, EXIT } from '../command-error.ts'

/** Maximum nesting of a printed value, which prevents a stack overflow. */
export const MAX_VALUE_DEPTH = 200

/**
 * Converts a value for JSON. Dates, Temporal values, bigints and non-finite numbers become strings, and bytes become
 * base64. Maps and sets become arrays. Errors keep name, message, code, cause and suppressed errors. Undefined
 * becomes null.
 *
 * @throws CommandError `NO_JSON` when the value is circular or nested deeper than 200 levels
 */
export function toJson(value: unknown): unknown {
  return toPlain(value, () => undefined)
}

/** Like {@link toJson}, for a richer format. @param convert returns undefined for the values that it leaves to JSON's rules */
export function toPlain(value: unknown, convert: (value: unknown) => unknown, depth = 0): unknown {
  if (depth > MAX_VALUE_DEPTH)
    throw new CommandError(
      'NO_JSON',
      EXIT.failed,
      `the value contains itself, or is nested more than ${MAX_VALUE_DEPTH} levels deep: JSON has no such values; leave --json out`,
    )
  const converted = convert(value)
  if (converted !== undefined) return converted
  const inner = (part: unknown): unknown => toPlain(part, convert, depth + 1)
  switch (typeof value) {
    case 'bigint':
      return String(value)
    case 'number':
      return Number.isFinite(value) ? value : String(value)
    case 'object':
      break
    case 'string':
    case 'boolean':
      return value
    default:
      return null
  }
  if (value === null) return null
  if (Array.isArray(value)) return value.map(inner)
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? null : value.toISOString()
  if (value instanceof Map || value instanceof Set) return [...value].map(inner)
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')
  if (value instanceof ArrayBuffer) return Buffer.from(value).toString('base64')
  if (value instanceof RegExp || value instanceof URL) return String(value)
  if (isTemporal(value)) return (value as Temporal.Instant).toString()
  if (value instanceof Error) {
    const { name, message, cause } = value
    const { code } = value as { code?: unknown }
    return {
      name,
      message,
      ...(code === undefined ? {} : { code: inner(code) }),
      ...(cause === undefined ? {} : { cause: inner(cause) }),
      ...(isSuppressed(value) && { suppressed: inner(value.suppressed), error: inner(value.error) }),
    }
  }
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, inner(part)]))
}
