import { InvalidArgument } from '../../node/errors/errors.ts'
import { COST, HeapMeter, isTooLarge } from '../../rpc/codec/heap-budget.ts'
import { CommandError } from '../kit/command-error.ts'
import { MAX_VALUE_DEPTH, toPlain } from '../kit/output/value.ts'
import { readJson } from './read-json.ts'
import { readMsgpack } from './read-msgpack.ts'
import { writeMsgpack } from './write-msgpack.ts'

export type Format = 'json' | 'msgpack'

/** `JSON.stringify` writes negative zero as 0. */
const NEGATIVE_ZERO = (JSON as unknown as { rawJSON(text: string): object }).rawJSON('-0.0')

/** No JSON text starts with the first byte of a msgpack map or array. */
export function formatOf([first = 0]: Uint8Array): Format {
  return (first >= 0x80 && first <= 0x9f) || (first >= 0xdc && first <= 0xdf) ? 'msgpack' : 'json'
}

/**
 * @param skipped a field that need not be decoded
 * @throws InvalidArgument, or LimitExceeded from the meter
 */
export function decodeRequest(bytes: Buffer, meter: HeapMeter, skipped?: string): unknown {
  const isJson = formatOf(bytes) === 'json'
  try {
    return (isJson ? readJson : readMsgpack)(bytes, meter, skipped)
  } catch (error) {
    if (isTooLarge(error)) throw error
    throw new InvalidArgument(`the request is not valid ${isJson ? 'JSON' : 'msgpack'}: ${(error as Error).message}`)
  }
}

/** @throws InvalidArgument when the value is circular or too deep, LimitExceeded when it is too large for the heap */
export function encodeAs(format: Format, value: unknown): Buffer {
  // Neither format has references, so each use of a shared part is a copy.
  // The copies are made later, so the heap cannot show them, and the limit must not grow.
  const meter = new HeapMeter(undefined, false, false)
  const convert = (part: unknown): unknown => {
    meter.spend(costOf(part, format))
    return format === 'json' ? asJson(part) : asMsgpack(part)
  }
  try {
    const plain = toPlain(value, convert)
    return format === 'json' ? Buffer.from(JSON.stringify(plain)) : writeMsgpack(plain)
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    throw new InvalidArgument(
      `${format} cannot hold a value that contains itself, or is nested more than ${MAX_VALUE_DEPTH} levels deep`,
    )
  }
}

/** Estimates what one part adds to the copy of a value and to its encoding. */
function costOf(part: unknown, format: Format): number {
  if (typeof part === 'string') return COST.slot + (format === 'json' ? jsonCost(part) : part.length)
  if (typeof part === 'bigint') return COST.slot + part.toString(16).length
  if (typeof part !== 'object' || part === null) return 2 * COST.slot
  if (ArrayBuffer.isView(part) || part instanceof ArrayBuffer)
    return COST.buffer + (format === 'json' ? 3 * part.byteLength : part.byteLength)
  if (Array.isArray(part)) return COST.array + COST.slot * part.length
  if (part instanceof RegExp || part instanceof URL) return COST.text + String(part).length
  // A boxed string becomes an object with a key for each character.
  if (part instanceof String) return COST.collection * part.length
  return Object.keys(part).reduce<number>((sum, key) => sum + COST.slot + key.length, COST.object)
}

/** The text is copied once more when it is complete, and a control character becomes six. */
function jsonCost(text: string): number {
  return text.length * (/[^\t\n\r -\uffff]/.test(text) ? 12 : 2)
}

function asJson(value: unknown): unknown {
  return Object.is(value, -0) ? NEGATIVE_ZERO : undefined
}

/** The values that msgpack has and JSON lacks. */
function asMsgpack(value: unknown): unknown {
  if (typeof value === 'number' || typeof value === 'bigint') return value
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  if (value instanceof ArrayBuffer) return Buffer.from(value)
  return value instanceof Date && !Number.isNaN(value.getTime()) ? value : undefined
}
