import { Cancelled, GreenroomError } from '../errors/errors.ts'
import { isError } from '../errors/is-error.ts'
import { currentScope, signalledCancels } from './cancel-scope.ts'

/** Node's and axios's codes for an aborted signal. Most libraries use the web's name `AbortError` instead. */
const ABORT_CODES = new Set<unknown>(['ABORT_ERR', 'ERR_CANCELED'])

/** Whether an error only reports this cancellation, by {@link isReason}, or is an aggregate of such. Never throws. */
export function isCancellationError(error: unknown, reason: Cancelled | undefined): boolean {
  return reason !== undefined && consistsOf(error, (one) => isReason(one, reason))
}

/**
 * Whether an error's first cause is the reason of a cancel. Some libraries drop the reason, so an abort without a cause
 * counts too, if this cancel has aborted a signal.
 */
export function isReason(error: unknown, reason: Cancelled): boolean {
  const first = firstCause(error)
  return first === reason || (isAbort(first) && signalledCancels.has(reason))
}

/** Whether an error only reports cancellations, of any scope. Such an unhandled rejection is not a failure. */
export function isAnyCancellationError(error: unknown): boolean {
  const isAnyReason = (one: unknown): boolean => (isAbort(one) ? one.cause : one) instanceof Cancelled
  return consistsOf(error, isAnyReason) || isCancellationError(error, currentScope().reason)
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
  return isError(error) && (error.name === 'AbortError' || ABORT_CODES.has((error as NodeJS.ErrnoException).code))
}

/** Follows the causes up to one of our own errors, which says what it means whatever has caused it. */
function firstCause(error: unknown): unknown {
  // A Set iterates over later additions too, and stops cycles.
  const chain = new Set([error])
  for (const one of chain)
    if (isError(one) && !(one instanceof GreenroomError) && isError(one.cause)) chain.add(one.cause)
  return [...chain].at(-1)
}

/** The errors inside an AggregateError or a SuppressedError. */
export function partsOf(error: unknown): readonly unknown[] {
  if (isSuppressed(error)) return [error.error, error.suppressed]
  return error instanceof AggregateError && Array.isArray(error.errors) ? error.errors : []
}
