import { types } from 'node:util'

/** Like `instanceof Error`, but also true across realms: inside jest's sandbox, Node's own errors are no instances of `Error`. */
export function isError(value: unknown): value is Error {
  if (types.isNativeError(value)) return true
  try {
    return value instanceof Error
  } catch {
    // A revoked proxy throws.
    return false
  }
}
