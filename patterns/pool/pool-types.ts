import type { ActorRef } from '../../node/errors/errors.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { ActorOptions } from '../../nursery/nursery-options.ts'
import type { AnyArguments } from '../../nursery/process/setup-options.ts'
import type { AnyFunction } from '../../rpc/functions/exposed.ts'
import type { Source } from '../operators/open-source.ts'

/** The bounds of a pool that grows while tasks wait and shrinks when workers are idle. @options */
export interface PoolSize {
  /** Workers that stay when idle, 0 to 1,024. Default 0. */
  readonly min?: number
  /** The most workers, 1 to 1,024. Default: the number of cores, or `min` if that is more. */
  readonly max?: number
  /** Milliseconds without a task after which a worker above `min` stops. Default 30,000. */
  readonly idleMs?: Milliseconds
}

/** Options for `openPool` and `startPool`. Those of `startActor` apply to each worker. */
export interface PoolOptions<Args extends unknown[] = AnyArguments> extends Omit<
  ActorOptions<Args>,
  'restart' | 'spread'
> {
  /** The modules that the workers serve. */
  readonly modules: NonNullable<ActorOptions['modules']>
  /** The name of the pool and of its workers. Default `pool`. */
  readonly name?: string
  /**
   * The number of workers, 1 to 1,024. Default: the cores of this machine or, with `on`, of all matching hosting roots.
   */
  readonly size?: number | PoolSize
  /**
   * Tasks that one worker runs at a time, 1 to 1,024. Default 1. Raise it for tasks that mostly wait.
   * Tasks in one worker delay each other while they compute, and fail together if it dies.
   */
  readonly concurrency?: number
  /**
   * Tasks after which a worker is replaced, 1 or more. Default: no limit. Use it for tasks that leak memory. A stream
   * counts as one task, and so does a task that fails.
   *
   * The worker finishes its tasks and exits, and then a new one starts. With a `concurrency` above 1, the new one may
   * start while the old one finishes, so up to twice `size` workers exist.
   *
   * Calls that its tasks have not awaited get up to `graceMs` to end. A warning names those that a stop cuts off.
   */
  readonly maxTasks?: number
  /**
   * Tasks that may wait, 0 or more, beyond the `size` times `concurrency` that can run. A further task fails at once
   * with `POOL_FULL`, whatever its priority. Default: none, so up to 2,000,000 wait. An elastic pool counts with its
   * `size.max`.
   *
   * A retry is never refused. A map is refused only at its first input. After that it may always have as many tasks as
   * can run, and reads further ahead while the queue is less than half full.
   */
  readonly maxQueue?: number
  /**
   * Milliseconds to wait for a hosting root or a successful start while the pool has no worker. Default 30,000.
   *
   * A pool without `on` or `maxTasks` gives up sooner: as soon as it has no worker and a new one has failed to start.
   */
  readonly waitMs?: Milliseconds
}

/** Options for the tasks of a pool. */
export interface PoolTaskOptions {
  /**
   * Aborting the signal cancels the tasks, which reject with its reason. The signals of `pool.with` still apply.
   * Default: none.
   */
  readonly signal?: AbortSignal
  /**
   * Milliseconds that each task may run before it is cancelled and fails with `DeadlineExceeded`. Time in the queue does
   * not count, nor does time in which the caller's event loop is blocked. Default: no timeout.
   */
  readonly timeoutMs?: Milliseconds
  /**
   * Milliseconds that a cancelled task may take for its clean-up before its worker is killed, 0 to 2^31-1 or
   * `Infinity`. Default: the pool's `graceMs`.
   */
  readonly graceMs?: Milliseconds
  /**
   * Declares that tasks are safe to run more than once. A task whose worker dies then runs up to 3 times in total.
   * Workers on other hosts then also receive tasks before they are free. Errors and timeouts are not retried. Not
   * allowed for streams or streaming arguments. Default: none.
   */
  readonly retry?: 'idempotent'
  /**
   * Waiting tasks with a higher priority start first, and equal ones in the order of their submission. Any finite
   * number. Default 0. No running task is interrupted, and a task waits for as long as higher ones keep coming.
   */
  readonly priority?: number
}

/** How far a `pool.map` has come. */
export interface PoolProgress {
  /** Tasks that have ended, including those that failed. */
  readonly done: number
  readonly failed: number
  /** The number of inputs, if they have a `length` or a `size`. */
  readonly total: number | undefined
}

/** Options for `pool.map` and `pool.mapSettled`. */
export interface PoolMapOptions extends PoolTaskOptions {
  /** Whether results keep the order of the inputs. Default true. */
  readonly ordered?: boolean
  /**
   * The most inputs that may be read and not yet delivered, 1 to 1,000,000. Default 1,024 or more. In a large pool, the
   * default is four times the tasks that it can run at once. The map reads only as many as keep the workers busy.
   *
   * An ordered map holds finished results back while an earlier input is still running, so lower this if results are
   * large.
   */
  readonly readAhead?: number
  /** Called whenever a task ends. An error that it throws ends the map. Default: none. */
  readonly onProgress?: (progress: PoolProgress) => void
}

/** An item of `pool.mapSettled`. `index` is the position of `input` among the inputs, from 0. */
export type PoolOutcome<Input, Result> = { readonly index: number; readonly input: Input } & (
  | { readonly status: 'fulfilled'; readonly value: Result }
  | { readonly status: 'rejected'; readonly reason: unknown }
)

/** Values from a pool. Leaving the loop, or disposal, cancels the work and waits for it to end. */
export type PoolStream<T> = AsyncIterableIterator<T, undefined> & AsyncDisposable

/** The return type of `pool.run(fn)`: a stream for an `async function*`, otherwise a promise of the value. */
export type PoolResult<F extends AnyFunction> = [ReturnType<F>] extends [never]
  ? Promise<never>
  : ReturnType<F> extends AsyncIterable<infer T>
    ? PoolStream<T>
    : Promise<Awaited<ReturnType<F>>>

/** Runs exposed functions on a set of workers. */
export interface Pool {
  /** The workers that accept tasks now. */
  readonly workers: readonly (ActorRef & {
    /** The hosting root of a worker started with `on`. */
    readonly hostingRoot?: ActorRef | undefined
  })[]
  /**
   * Runs a function on the next free worker, as `portal.run` does on one actor. The arguments are copied at once. Tasks
   * that are given the same large object share one copy while it is unchanged. A stream occupies its worker until it ends.
   *
   * A task with a stream as an argument is sent only once. If a worker lacks the function or the grant for it, or
   * refuses the task for another reason, the task goes to another worker. If no worker takes it, the task fails with
   * the refusal, such as a `RemoteActorError` whose `cause` is `NotExposed`.
   *
   * @throws RemoteActorError if the function threw; `cause` is its error, or `NotExposed` if no worker serves it
   * @throws ActorDied if the worker died during the task
   * @throws GreenroomError `NO_WORKER` if no worker can be started, or `POOL_FULL` if `maxQueue` tasks are waiting
   * @throws LimitExceeded if 2,000,000 tasks are waiting already
   */
  run<F extends AnyFunction>(fn: F, ...args: Parameters<F>): PoolResult<F>
  /**
   * Runs `fn(input)` for each input and yields the results. It starts at the first read and reads the inputs lazily.
   *
   * @throws TaskFailed at the first failure, after cancelling the other tasks; it has the input's `index` and a `cause`
   * @throws GreenroomError `POOL_FULL` if `maxQueue` tasks are waiting when the map starts
   * @example
   * ```ts
   * for await (const thumb of pool.map(resize, files, { retry: 'idempotent' })) save(thumb)
   * ```
   */
  map<Input, Result>(
    fn: (input: Input) => Result,
    inputs: Source<Input>,
    options?: PoolMapOptions,
  ): PoolStream<Awaited<Result>>
  /** Like {@link map}, but yields each task's value or error and carries on. */
  mapSettled<Input, Result>(
    fn: (input: Input) => Result,
    inputs: Source<Input>,
    options?: PoolMapOptions,
  ): PoolStream<PoolOutcome<Input, Awaited<Result>>>
  /**
   * Returns a view of this pool that applies a signal, timeout, retry policy or priority to each task.
   *
   * @example
   * ```ts
   * await pool.with({ timeoutMs: 5_000 }).run(resize, file)
   * await pool.with({ priority: 1 }).run(resize, avatar)
   * ```
   */
  with(options: PoolTaskOptions): Pool
}
