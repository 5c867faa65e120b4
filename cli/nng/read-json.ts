import { COST, type HeapMeter } from '../../rpc/codec/heap-budget.ts'
import { textCost } from '../../rpc/codec/read-text.ts'
import { MAX_TREE_DEPTH } from '../../rpc/codec/transferable.ts'
import { parseJson } from '../kit/input/parse-json.ts'

const [QUOTE, BACKSLASH, COMMA, COLON, DOT, NEWLINE, ZERO, NINE] = Buffer.from('"\\,:.\n09')
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('[]{}')
const utf8 = new TextDecoder('utf-8', { fatal: true })

/**
 * Parses JSON in UTF-8. `JSON.parse` cannot be stopped halfway, so the heap that it needs is estimated first.
 *
 * @param skipped a key of the outermost object, whose array is left out
 * @throws LimitExceeded from the meter, or another error if the bytes are malformed
 */
export function readJson(bytes: Buffer, meter: HeapMeter, skipped?: string): unknown {
  const kept = skipped === undefined ? bytes : withoutArray(bytes, skipped)
  measure(kept, meter)
  // C programs often send the zero that ends their string.
  return parseJson(utf8.decode(kept.at(-1) === 0 ? kept.subarray(0, -1) : kept))
}

function measure(bytes: Buffer, meter: HeapMeter): void {
  meter.spend(textCost(bytes, 0, bytes.length))
  let depth = 0
  let digits = 0
  let textStart = 0
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!
    digits = byte >= ZERO! && byte <= NINE! ? digits + 1 : 0
    if (byte === COMMA || byte === NEWLINE) meter.spend(COST.slot)
    else if (byte === DOT || digits === 10) meter.spend(COST.number)
    else if (byte === COLON) {
      // An object with an integer key is a dictionary.
      if (bytes[textStart]! <= NINE!) meter.spend(COST.collection)
      if (bytes.toString('latin1', textStart, textStart + 10) === '__proto__"') meter.noteGraph()
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      meter.spend(COST.object + COST.slot)
      if (++depth === MAX_TREE_DEPTH) meter.noteGraph()
    } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth -= 1
    else if (byte === QUOTE) {
      textStart = at + 1
      at = endOfString(bytes, at)
      meter.spend(textCost(bytes, textStart, at - textStart))
    }
  }
}

/** Returns the text with `null` in place of the array under a key of the outermost object. */
function withoutArray(bytes: Buffer, key: string): Buffer {
  const quoted = Buffer.from(JSON.stringify(key))
  let depth = 0
  let isKey = false
  let start: number | undefined
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]
    if (byte === QUOTE) {
      isKey = depth === 1 && quoted.equals(bytes.subarray(at, at + quoted.length))
      at = endOfString(bytes, at)
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      if (++depth === 2 && isKey && byte === OPEN_ARRAY) start = at
    } else if ((byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) && --depth === 1 && start !== undefined)
      return Buffer.concat([bytes.subarray(0, start), Buffer.from('null'), bytes.subarray(at + 1)])
  }
  return bytes
}

/** The offset of the quote that ends a string, or the length of the text. */
function endOfString(bytes: Buffer, start: number): number {
  let at = start + 1
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1
  return Math.min(at, bytes.length)
}
