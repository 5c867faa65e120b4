/** Like `instanceof Error`, but works across realms. Inside jest's sandbox, Node's own errors fail `instanceof`. */
export function isError(value: unknown): value is Error {
  if (Error.isError(value)) return true
  try {
    return value instanceof Error
  } catch {
    // A revoked proxy throws.
    return false
  }
}

/** Whether a value has an identity: any object or function. */
export function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function'
}
