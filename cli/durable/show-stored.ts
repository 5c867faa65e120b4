// Prints keys and stored values.
import { showValue } from '../kit/output/show-value.ts'
import { visible } from '../kit/output/text.ts'
import { toJson } from '../kit/output/value.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { safeJson, valueField } from './entities/export-format.ts'

/** A key as the command reads it. It is a JSON string if the bare text would be unsafe or ambiguous. */
export function showKey(key: string): string {
  return /^$|^["{]|[\p{C}\p{Z}]/u.test(key) ? safeJson(key) : key
}

export function showStored(bytes: Uint8Array, onOneLine: boolean): string {
  let value: unknown
  try {
    value = decode(bytes)
  } catch {
    return `(${bytes.length} damaged bytes)`
  }
  if (typeof value === 'string') return safeJson(value)
  // `inspect` escapes neither direction marks nor the message of an error.
  const text = showValue(value, onOneLine, false)
  return onOneLine ? visible(text) : text.split('\n').map(visible).join('\n')
}

/** A stored value for `--json`: `NAME` has it as JSON, and `NAMEBytes` in base64 if the JSON is not exact. */
export function jsonFields(name: string, bytes: Uint8Array): object {
  const fields = { [name]: null, [`${name}Bytes`]: null, ...valueField(name, bytes) }
  try {
    return fields[`${name}Bytes`] === null ? fields : { ...fields, [name]: toJson(decode(bytes)) }
  } catch {
    // The value is cyclic or damaged, so only its bytes are printed.
    return fields
  }
}
