// Turns a field's value into a text that sorts like the value, so that every store compares only text. This is part of
// the stored format.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { toDate } from '../../node/scopes/times.ts'
import { types } from 'node:util'
import { escapeText } from '../store/format.ts'
import type { TextRange } from '../store/store-queries.ts'

export const NULL_TEXT = '-'

/** A text begins with the first letter of its value's type. */
export const FIELD_TYPES = ['boolean', 'date', 'number', 'string'] as const

/** Halves of surrogate pairs, which no database stores, and the unassigned character before them. */
const UNSTORABLE = /[\uD7FF\p{Surrogate}]/gu
/** Such text needs no escapes. */
const PRINTABLE = /^[ -~]*$/

const bits = Buffer.alloc(8)

/** Undefined if no field can have this value. */
export function tryFieldText(value: unknown): string | undefined {
  if (value === null || value === undefined) return NULL_TEXT
  if (typeof value === 'string' && PRINTABLE.test(value)) return `s${value}`
  if (typeof value === 'string') return `s${escapeText(value).replaceAll(UNSTORABLE, escapeUnit)}`
  if (typeof value === 'boolean') return value ? 'b1' : 'b0'
  if (typeof value === 'number') return numberText('n', value)
  const date = toDate(value)
  return types.isDate(date) ? numberText('d', date.getTime()) : undefined
}

/** @param what names the value in the error @throws InvalidArgument */
export function fieldText(value: unknown, what: string): string {
  const text = tryFieldText(value)
  if (text !== undefined) return text
  throw new InvalidArgument(
    `${what} must be a string, a finite number, a boolean, a valid Date or null, got ${showGiven(value)}`,
  )
}

/** The texts of all values with the type of this one. */
export function rangeOfType(text: string): TextRange {
  return { from: text[0]!, to: String.fromCodePoint(text.codePointAt(0)! + 1) }
}

function escapeUnit(unit: string): string {
  return `\uD7FF${unit.codePointAt(0)!.toString(16)}`
}

/** The bits give the order, and the decimal form is for SQL views. */
function numberText(type: string, value: number): string | undefined {
  if (!Number.isFinite(value)) return undefined
  bits.writeDoubleBE(Math.abs(value))
  // The first bit puts negative numbers first, and their other bits are inverted.
  if (value < 0) for (const at of [0, 4]) bits.writeInt32BE(~bits.readInt32BE(at), at)
  bits[0] = bits[0]! ^ 0x80
  return `${type}${bits.toString('hex')}${value}`
}
