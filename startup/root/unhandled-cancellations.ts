import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'

/**
 * Ignores unhandled rejections that are cancellation errors, so that cancelling a program does not crash it. Other
 * rejections are left to Node or to the program's own listener.
 *
 * @returns a function that removes the listener
 */
export function ignoreUnhandledCancellations(): () => void {
  const onRejection = (reason: unknown): void => {
    if (isAnyCancellationError(reason) || process.listenerCount('unhandledRejection') > 1) return
    // Node's default behaviour: the rejection becomes an uncaught exception.
    throw reason
  }
  process.on('unhandledRejection', onRejection)
  return () => process.off('unhandledRejection', onRejection)
}
