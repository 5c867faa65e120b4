import { DeadlineExceeded } from '../errors/errors.ts'
import { LoopTimer } from './loop-timer.ts'
import { cancelScope } from './timeouts.ts'

/**
 * Like `failAfter`, for the library's own limits: time in which this event loop was blocked does not count.
 *
 * @throws DeadlineExceeded
 */
export async function failAfterLoopTime<T>(ms: number, body: () => Promise<T>): Promise<T> {
  const result = await cancelScope(async (scope) => {
    const timer = new LoopTimer(ms, () => scope.cancel(`its ${ms} ms were over`))
    try {
      return await body()
    } finally {
      timer.stop()
    }
  })
  if (result.cancelled) throw new DeadlineExceeded(ms)
  return result.value
}
