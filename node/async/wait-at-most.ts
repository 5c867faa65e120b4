import { LoopTimer } from '../scopes/loop-timer.ts'

/** Waits for `work`, or returns `undefined` after `ms` on a {@link LoopTimer}. The work is not cancelled. */
export async function waitAtMost<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>()
  const timer = new LoopTimer(ms, () => late.resolve(undefined))
  try {
    return await Promise.race([work, late.promise])
  } finally {
    timer.stop()
  }
}
