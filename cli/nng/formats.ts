import { InvalidArgument } from '../../node/errors/errors.ts'
import { Packr, Unpackr } from '../../rpc/codec/msgpack.ts'
import { CommandError } from '../command-error.ts'
import { parseJson } from '../input/parse-json.ts'
import { MAX_VALUE_DEPTH, toJson, toPlain } from '../output/value.ts'

export type Format = 'json' | 'msgpack'

// Other languages know none of msgpackr's extensions.
const packr = new Packr({ useRecords: false, variableMapSize: true, largeBigIntToString: true })
const unpackr = new Unpackr({
  useRecords: false,
  mapsAsObjects: true,
  structuredClone: false,
  int64AsType: 'auto' as 'number',
})
const utf8 = new TextDecoder('utf-8', { fatal: true })

/** No JSON text starts with the first byte of a msgpack map or array. */
export function formatOf([first = 0]: Uint8Array): Format {
  return (first >= 0x80 && first <= 0x9f) || (first >= 0xdc && first <= 0xdf) ? 'msgpack' : 'json'
}

/** @throws InvalidArgument */
export function decodeRequest(bytes: Buffer): unknown {
  const isJson = formatOf(bytes) === 'json'
  try {
    // C programs often send the zero that ends their string.
    return isJson ? parseJson(utf8.decode(bytes).replace(/\0$/, '')) : unpackOne(bytes)
  } catch (error) {
    throw new InvalidArgument(`the request is not valid ${isJson ? 'JSON' : 'msgpack'}: ${(error as Error).message}`)
  }
}

/** @throws InvalidArgument when the value is circular or too deep */
export function encodeAs(format: Format, value: unknown): Buffer {
  try {
    if (format === 'json') return Buffer.from(JSON.stringify(toJson(value)))
    // A copy, so that a kept reply does not hold on to the encoder's buffer.
    return Buffer.from(packr.pack(toPlain(value, asMsgpack)))
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    throw new InvalidArgument(
      `${format} cannot hold a value that contains itself, or is nested more than ${MAX_VALUE_DEPTH} levels deep`,
    )
  }
}

function unpackOne(bytes: Buffer): unknown {
  let first: { readonly value: unknown; readonly end: number | undefined } | undefined
  // `unpack` would print the whole value into its error about trailing bytes.
  unpackr.unpackMultiple(bytes, (value: unknown, _start, end) => {
    first = { value, end }
    return false
  })
  if (first?.end !== bytes.length) throw new Error('more bytes follow the value')
  return first.value
}

/** The values that msgpack has and JSON lacks. */
function asMsgpack(value: unknown): unknown {
  // msgpackr would write an integer beyond 32 bits as a float.
  if (typeof value === 'number')
    return Number.isSafeInteger(value) && Math.abs(value) >= 2 ** 31 ? BigInt(value) : value
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  if (value instanceof ArrayBuffer) return Buffer.from(value)
  return typeof value === 'bigint' || (value instanceof Date && !Number.isNaN(value.getTime())) ? value : undefined
}
