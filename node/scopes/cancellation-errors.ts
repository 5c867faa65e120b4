import { Cancelled } from '../errors/errors.ts'
import { isError } from '../errors/is-error.ts'

/**
 * Whether an error is nothing but the echo of a cancel: the reason itself, an `AbortError` caused by it, or several of
 * these in one. Never throws itself: anything can be thrown, also what throws when it is looked at.
 */
export function isEcho(error: unknown, reason: Cancelled | undefined): boolean {
  return reason !== undefined && consistsOf(error, (one) => isReason(one, reason))
}

/** Whether an error is the reason of a cancel, or an `AbortError` caused by it. */
export function isReason(error: unknown, reason: Cancelled): boolean {
  return error === reason || (isAbort(error) && error.cause === reason)
}

/**
 * Whether what nobody awaited was cut short by some cancel: a promise that was given up, say. That is no failure. Never
 * throws itself.
 */
export function isStrayEcho(error: unknown): boolean {
  return consistsOf(error, (one) => (isAbort(one) ? one.cause : one) instanceof Cancelled)
}

/** Whether an error, or each of those that it holds together, passes a test. What throws when it is looked at does not. */
export function consistsOf(error: unknown, test: (error: unknown) => boolean): boolean {
  try {
    let passed = false
    // Gives what is added meanwhile as well, and each once: errors may hold each other.
    const held = new Set([error])
    for (const one of held) {
      if (test(one)) {
        passed = true
        continue
      }
      const parts = partsOf(one)
      if (parts.length === 0) return false
      for (const part of parts) held.add(part)
    }
    return passed
  } catch {
    return false
  }
}

/** As `using` makes it when the end of a resource fails after the block has; older platforms have no class for it. */
export function isSuppressed(error: unknown): error is Error & { error: unknown; suppressed: unknown } {
  return isError(error) && 'suppressed' in error && 'error' in error
}

/** Notes on a cancel what it cut short; the innermost wait, which hears of it first, has the word. */
export function noteInterrupted(error: unknown, what: string): void {
  if (error instanceof Cancelled) error.during ??= what
}

function isAbort(error: unknown): error is Error {
  return isError(error) && error.name === 'AbortError'
}

/** What an error only holds together: the `errors` of an AggregateError, both of a SuppressedError. */
function partsOf(error: unknown): readonly unknown[] {
  if (isSuppressed(error)) return [error.error, error.suppressed]
  return error instanceof AggregateError && Array.isArray(error.errors) ? error.errors : []
}
