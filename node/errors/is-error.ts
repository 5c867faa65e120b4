/** Errors that are shown of a SuppressedError, which gains one with each failed disposal. */
const SHOWN_SUPPRESSED = 4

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

/** Detects a `SuppressedError` from `using` by its shape, because Safari and compilers have classes of their own. */
export function isSuppressed(error: unknown): error is Error & { error: unknown; suppressed: unknown } {
  return isError(error) && 'suppressed' in error && 'error' in error
}

/** The first errors in a SuppressedError, also in nested ones, as they were thrown. Any other value stands for itself. */
export function thrownInOrder(error: unknown): unknown[] {
  const thrown: unknown[] = []
  const seen = new Set<unknown>()
  for (const left = [error]; left.length > 0;) {
    const one = left.pop()
    if (!isSuppressed(one)) thrown.push(one)
    else if (!seen.has(one)) left.push(one.error, one.suppressed)
    seen.add(one)
  }
  return thrown.slice(0, SHOWN_SUPPRESSED)
}

/** Whether a value has an identity: any object or function. */
export function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function'
}
