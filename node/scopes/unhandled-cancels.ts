import { isAnyCancellationError } from './cancellation-errors.ts'

/** All share one listener, which can then tell whether the program has one of its own. */
const users = new Set<object>()

/**
 * Ignores unhandled rejections that are cancellation errors, so that cancelling a program does not crash it. Other
 * rejections are left to Node or to the program's own listener.
 *
 * @returns a function that ends this
 */
export function ignoreUnhandledCancellations(): () => void {
  const user = {}
  if (users.size === 0) process.on('unhandledRejection', onRejection)
  users.add(user)
  return () => {
    users.delete(user)
    if (users.size === 0) process.off('unhandledRejection', onRejection)
  }
}

function onRejection(reason: unknown): void {
  if (isAnyCancellationError(reason) || process.listenerCount('unhandledRejection') > 1) return
  // Node's default behaviour: the rejection becomes an uncaught exception.
  throw reason
}
