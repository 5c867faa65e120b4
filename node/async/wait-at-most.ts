import type { CancelScope } from '../scopes/cancel-scope.ts'
import { type StartTimer, stopTimer } from '../scopes/clock.ts'
import { LoopTimer } from '../scopes/loop-timer.ts'

interface WaitOptions {
  /** The kind of time. By default a {@link LoopTimer}, which keeps the process alive and ignores a fake clock. */
  readonly timer?: StartTimer
  /** The wait throws `Cancelled` as soon as one of these is cancelled. By default it is not a cancel point. */
  readonly scopes?: readonly CancelScope[]
}

/**
 * Waits for `work`, or returns `undefined` after `ms`. Unlike `moveOnAfter`, it does not cancel the work.
 *
 * @param ms `Infinity` starts no timer
 */
export async function waitAtMost<T>(
  ms: number,
  work: T | PromiseLike<T>,
  { timer = (after, due) => new LoopTimer(after, due), scopes = [] }: WaitOptions = {},
): Promise<T | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  const started = ms === Infinity ? undefined : timer(ms, () => resolve(undefined))
  const unlinks = scopes.map((scope) => scope.onCancel(reject))
  Promise.resolve(work).then(resolve, reject)
  try {
    return await promise
  } finally {
    stopTimer(started)
    for (const unlink of unlinks) unlink()
  }
}

/** Like `sleep`, for the library's own pauses, which choose their kind of time and their scopes. */
export async function pause(ms: number, options: WaitOptions): Promise<void> {
  await waitAtMost(ms, new Promise(() => {}), options)
}
