import { checkBody } from '../../node/scopes/timeouts.ts'
import type { AnyArguments } from '../../nursery/process/setup-options.ts'
import type { Pool, PoolOptions } from './pool-types.ts'

/**
 * Starts a pool of worker actors, runs `body` with it and returns the body's value. A worker that dies is replaced.
 *
 * When the body returns, the pool closes its unfinished maps and streams, waits for other tasks and stops the workers.
 * If the body throws or is cancelled, all tasks are cancelled. No worker outlives the call.
 *
 * When the program that opened the pool is drained, running tasks finish. Queued tasks start only while the drain may
 * need them: while the program serves a call, or while an `onDrain` handler runs. Otherwise they are cancelled when the
 * program stops.
 *
 * @throws BootFailed if no worker starts
 * @throws ActorDied at its end, if a worker's clean-up was cut off
 * @throws GreenroomError `NO_WORKER` if no hosting root matches `on` within `waitMs`
 * @throws InvalidArgument naming the invalid option
 * @example
 * ```ts
 * await openPool({ modules: [images], size: 8 }, async (pool) => {
 *   for await (const thumb of pool.map(resize, files)) save(thumb)
 * })
 * ```
 */
export async function openPool<T, Args extends unknown[] = AnyArguments>(
  options: PoolOptions<Args>,
  body: (pool: Pool) => T | Promise<T>,
): Promise<T> {
  checkBody('openPool', body)
  const { runPool } = await import('./run-pool.ts')
  return await runPool('openPool', options, body)
}
