import { inspect } from 'node:util'
import { startupOptions } from '../startup-options.ts'
import { isAnyCancellationError } from './cancellation-errors.ts'

/** Node's `--unhandled-rejections`. It is read at once, because a program may change NODE_OPTIONS for its children. */
const mode =
  startupOptions()
    .flatMap((option) => /^--unhandled[-_]rejections=(.+)/.exec(option)?.[1] ?? [])
    .at(-1) ?? 'throw'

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
  if (process.listenerCount('unhandledRejection') > 1) return
  actOnRejection(reason, () => {
    throw reason
  })
}

/** Does what a listener for `unhandledRejection` keeps Node from doing, unless the reason is a cancellation error. */
export function actOnRejection(reason: unknown, crash: () => void): void {
  if (isAnyCancellationError(reason)) return
  if (mode === 'throw') return crash()
  // Node applies `strict`, `warn` and `none` in spite of a listener.
  if (mode !== 'warn-with-error-code') return
  process.emitWarning(inspect(reason), 'UnhandledPromiseRejectionWarning')
  process.exitCode = 1
}
