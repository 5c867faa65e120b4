import { Cancelled, GreenroomError } from '../errors/errors.ts'
import { isError, isSuppressed } from '../errors/is-error.ts'
import { currentScope, signalledCancels } from './cancel-scope.ts'

/** Node's and axios's codes for an aborted signal. Most libraries use the web's name `AbortError` instead. */
const ABORT_CODES = new Set<unknown>(['ABORT_ERR', 'ERR_CANCELED'])
const shielded = new WeakSet<Error>()

/** Whether an error only reports this cancellation, by {@link isReason}, or is an aggregate of such. Never throws. */
export function isCancellationError(error: unknown, reason: Cancelled | undefined): boolean {
  return reason !== undefined && consistsOf(error, (one) => isReason(one, reason))
}

/**
 * Whether an error's first cause is the reason of a cancel. Some libraries drop the reason, so a bare abort counts too,
 * if this cancel has aborted a signal.
 */
export function isReason(error: unknown, reason: Cancelled): boolean {
  if (consistsOf(error, (one) => one === reason, causesOf)) return true
  return isAbort(error) && !isError(error.cause) && signalledCancels.has(reason) && !shielded.has(error)
}

/** Notes the error of a shield that no cancel has reached, and so none has caused. */
export function noteShielded(error: unknown): void {
  if (isAbort(error)) shielded.add(error)
}

/** Whether an error only reports cancellations, of any scope. Such an unhandled rejection is not a failure. */
export function isAnyCancellationError(error: unknown): boolean {
  const isAnyReason = (one: unknown): boolean => (isAbort(one) ? one.cause : one) instanceof Cancelled
  return consistsOf(error, isAnyReason) || isCancellationError(error, currentScope().reason)
}

/** Whether an error, or every error that it aggregates, passes a test. False if inspecting the error throws. */
export function consistsOf(error: unknown, test: (error: unknown) => boolean, inside = partsOf): boolean {
  try {
    let passed = false
    // A Set iterates over later additions too, and stops cycles.
    const held = new Set([error])
    for (const one of held) {
      if (test(one)) {
        passed = true
        continue
      }
      const parts = inside(one)
      if (parts.length === 0) return false
      for (const part of parts) held.add(part)
    }
    return passed
  } catch {
    return false
  }
}

/** Records the operation that a cancellation interrupted. The first, innermost one wins. */
export function noteInterrupted(error: unknown, what: string): void {
  if (error instanceof Cancelled) error.during ??= what
}

function isAbort(error: unknown): error is Error {
  return isError(error) && (error.name === 'AbortError' || ABORT_CODES.has((error as NodeJS.ErrnoException).code))
}

/** Our own errors say what they mean, whatever has caused them. So do the parts of an aggregate. */
function causesOf(error: unknown): readonly unknown[] {
  const parts = partsOf(error)
  return parts.length > 0 || !isError(error) || error instanceof GreenroomError ? parts : [error.cause]
}

/** The errors inside an AggregateError or a SuppressedError. */
export function partsOf(error: unknown): readonly unknown[] {
  if (isSuppressed(error)) return [error.error, error.suppressed]
  return error instanceof AggregateError && Array.isArray(error.errors) ? error.errors : []
}
