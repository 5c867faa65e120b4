import { Cancelled } from '../errors/errors.ts'
import { isError } from '../errors/is-error.ts'

/**
 * Whether an error only reports this cancellation: it is the reason, an `AbortError` caused by it, or an aggregate of
 * these. Never throws.
 */
export function isCancellationError(error: unknown, reason: Cancelled | undefined): boolean {
  return reason !== undefined && consistsOf(error, (one) => isReason(one, reason))
}

/** Whether an error is the reason of a cancel, or an `AbortError` caused by it. */
export function isReason(error: unknown, reason: Cancelled): boolean {
  return error === reason || (isAbort(error) && error.cause === reason)
}

/** Whether an error only reports cancellations, of any scope. Such an unhandled rejection is not a failure. */
export function isAnyCancellationError(error: unknown): boolean {
  return consistsOf(error, (one) => (isAbort(one) ? one.cause : one) instanceof Cancelled)
}

/** Whether an error, or every error that it aggregates, passes a test. False if inspecting the error throws. */
export function consistsOf(error: unknown, test: (error: unknown) => boolean): boolean {
  try {
    let passed = false
    // A Set iterates over later additions too, and stops cycles.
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

/** Detects a `SuppressedError` from `using` by its shape, because older Node versions lack the class. */
export function isSuppressed(error: unknown): error is Error & { error: unknown; suppressed: unknown } {
  return isError(error) && 'suppressed' in error && 'error' in error
}

/** Records the operation that a cancellation interrupted. The first, innermost one wins. */
export function noteInterrupted(error: unknown, what: string): void {
  if (error instanceof Cancelled) error.during ??= what
}

function isAbort(error: unknown): error is Error {
  return isError(error) && error.name === 'AbortError'
}

/** The errors inside an AggregateError or a SuppressedError. */
export function partsOf(error: unknown): readonly unknown[] {
  if (isSuppressed(error)) return [error.error, error.suppressed]
  return error instanceof AggregateError && Array.isArray(error.errors) ? error.errors : []
}
