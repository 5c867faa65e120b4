import type { AnyArguments } from '../../nursery/process/setup-options.ts'
import type { Pool, PoolOptions } from './pool-types.ts'

/**
 * Starts a pool that lives as long as this actor. Call it once, when a server starts. It takes the options of `openPool`.
 *
 * When the actor drains, running tasks finish, and queued ones start only while it serves a call or runs an `onDrain`
 * handler. Its stop then cancels the remaining tasks, and waits for the workers to end. Give the actor a `drainMs`, so that
 * SIGTERM and `leave()` drain it.
 *
 * A cancel of the caller ends the pool only while it is starting.
 *
 * @throws BootFailed if no worker starts
 * @throws GreenroomError `NO_ACTOR` before `joinMesh` or `run`, or `NO_WORKER` if no hosting root matches `on` within `waitMs`
 * @throws InvalidArgument naming the invalid option
 * @example
 * ```ts
 * const pool = await startPool({ modules: [images], size: 4 })
 * for await (const thumb of pool.map(resize, files)) save(thumb)
 * ```
 */
export async function startPool<Args extends unknown[] = AnyArguments>(options: PoolOptions<Args>): Promise<Pool> {
  const { keepPoolOpen } = await import('./run-pool.ts')
  return await keepPoolOpen(options)
}
