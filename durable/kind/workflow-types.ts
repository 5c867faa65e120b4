// The public types of workflows.
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import type { SchemasOf } from '../../rpc/functions/standard-schema.ts'
import type { EntityFilter, EntityQuery, Erased, EraseOptions, FoundEntity } from './query-types.ts'
import type { Emitted, RunFields, RunState } from './run-state.ts'

// oxlint-disable typescript/no-explicit-any

/**
 * What a workflow's function uses to act and to wait. Each operation is stored under its name and its count in the run, such
 * as `charge#1`. A name has 1 to 200 bytes. Operations run one at a time, and each throws `Cancelled` after a cancel.
 *
 * A run has up to 250,000 operations and signals, with 256 MiB in all. A child counts as two. Beyond that, operations
 * throw `LimitExceeded`.
 */
export interface Flow {
  /** The run's key. */
  readonly key: string
  /** The user whose page has started this run or its topmost parent, if any. */
  readonly user: string | undefined
  /**
   * Runs a function in a cancel scope, stores its result, and returns a copy of that. A finished step never runs again. An
   * unfinished one can, so give its `id` to the outside world as an idempotency key. Its `currentSignal()` also aborts when it has
   * succeeded, so that nothing outlives it.
   *
   * Its calls to entities commit once if each attempt passes the same arguments or the same `id`. That holds for as long as
   * the step can run again. It holds for 24 hours for an entity in another store, and for the nested calls of a call that has
   * failed. During an outage of the store its calls wait, unless they have `timeoutMs`, `signal` or `fresh`.
   *
   * @throws the error of its last attempt, with its class if `registerError` knows that
   * @throws LimitExceeded if the result has over 1,000,000 bytes
   * @example
   * ```ts
   * const receipt = await flow.step('charge', ({ id }) => charge(cart, id), { attempts: 5 })
   * ```
   */
  step<Result>(name: string, fn: (step: FlowStep) => Result, retry?: StepRetry): Promise<Awaited<Result>>
  /**
   * Waits without holding memory or a slot of `atOnce`.
   *
   * @param when a `Date`, or milliseconds, up to 100 years from now
   */
  sleep(name: string, when: number | Date): Promise<void>
  /**
   * Waits like `sleep` for the next signal of this name, and returns its value. Signals that came earlier are kept in order.
   *
   * @throws DeadlineExceeded after `timeoutMs`, which has no limit by default. A signal that comes later is kept for the next `receive`.
   */
  receive<Value = unknown>(name: string, options?: { readonly timeoutMs?: number | undefined }): Promise<Value>
  /**
   * Runs a block that starts children, and waits for all of them. Returns their results by name. The first failure of the
   * block or a child cancels the rest.
   *
   * @throws the error itself after one failure, or an `AggregateError` after several
   * @throws DeadlineExceeded after `timeoutMs`
   * @example
   * ```ts
   * const labels = await flow.nursery<string>('ship', async (nursery) => {
   *   for (const parcel of parcels) await nursery.start(parcel.id, ship, parcel)
   * })
   * ```
   */
  nursery<Result = unknown>(
    name: string,
    body: (nursery: FlowNursery) => unknown,
    options?: FlowNurseryOptions,
  ): Promise<Record<string, Result>>
  /** Runs clean-up, whose operations ignore the cancels of the run and of the nurseries around it. */
  shield<Result>(body: () => Result): Promise<Awaited<Result>>
}

/** What a step's function gets. */
export interface FlowStep {
  /** The same in each attempt of this step, and different for every other step and run. Up to 64 letters, digits, `-` and `_`. */
  readonly id: string
  /** From 1. It also counts attempts that a crash, a stop or an outage may have interrupted. */
  readonly attempt: number
  /** Shows a value, such as a token, to those who `follow` the run. Nothing is stored. */
  readonly emit: (value: unknown) => void
}

/** How a step is retried. */
export interface StepRetry {
  /** The number of attempts, the first included. An error and a timeout each use one, but a crash and an outage of the store do not. Default: 3. */
  readonly attempts?: number | undefined
  /** Milliseconds for each attempt, up to 24 hours. Default: 1 hour. */
  readonly timeoutMs?: number | undefined
  /**
   * Milliseconds until the next attempt, or a synchronous function that chooses them from the error and the number of
   * failures. `undefined` keeps the default, and `false` gives up at once. Default: 1 s, doubled each time up to 1 hour, and
   * made up to 50% shorter or longer at random unless the clock is fake.
   */
  readonly delayMs?: number | ((error: any, attempt: number) => number | false | undefined) | undefined
}

/** Starts runs that cannot outlive their `flow.nursery`. */
export interface FlowNursery {
  /**
   * Starts a child, which is a run of its own. It waits only while `atOnce` children are open. Some actor must serve the
   * child's workflow from the same store.
   *
   * A child's key is its parent's key with a suffix, as in `17/order::ship#1/p7`.
   *
   * @param name unique in this nursery, of 1 to 200 bytes
   * @throws InvalidArgument if the name is taken. That fails the nursery too.
   */
  start<Args extends unknown[]>(name: string, workflow: Workflow<Args, any>, ...args: NoInfer<Args>): Promise<void>
}

/** Options for `flow.nursery`. */
export interface FlowNurseryOptions {
  /** The most children that are open at a time. Default: no limit. */
  readonly atOnce?: number | undefined
  /** Milliseconds after which the block and its children are cancelled, up to 100 years. Default: no limit. */
  readonly timeoutMs?: number | undefined
  /** Makes it a race. The first child that succeeds cancels the others, and only its result is returned. Default: false. */
  readonly first?: boolean | undefined
}

/** Options for `workflow`. */
export interface WorkflowOptions<Args extends unknown[] = any[], Result = any> {
  /**
   * A schema for each argument after `flow`, as in `[z.string()]`. A call of `start` with other arguments throws, and starts
   * nothing. The starts of children and those by `self.start` are not checked. Default: no check.
   */
  readonly args?: SchemasOf<Args> | undefined
  /** How many runs may be running in the whole mesh. The others are `queued`, in order of arrival. Default: no limit. */
  readonly limits?: WorkflowLimits<Args> | undefined
  /** Says how the code differs from that of open runs. Default: no difference. */
  readonly changes?: WorkflowChanges | undefined
  /** Milliseconds for which a run is kept after its end, or `Infinity`. Its key is then free again. Default: 7 days. */
  readonly keepMs?: number | undefined
  /**
   * Decides whether the user of a page may make a request. It must be synchronous, and only `true` allows. It does not
   * apply to actors or invited guests. Default: all users are refused.
   */
  readonly allow?: ((request: RunRequest<Result>) => boolean) | undefined
  /**
   * Returns what a user sees in a read, a watch or a list. Keep `status` in it. Default: the whole state.
   *
   * A user sees the run's result and your own errors, unless this hides them. The errors of packages and of Node are
   * always hidden, without asking `showError`.
   */
  readonly view?: ((state: RunState<Result>, user: string) => unknown) | undefined
}

/** A workflow's `limits`. */
export interface WorkflowLimits<Args extends unknown[] = any[]> {
  /** Names the tenant of a run from its arguments. Each tenant has the limits for itself. Default: all share them. */
  readonly by?: ((...args: Args) => string | number) | undefined
  /** The most runs at a time, up to 10,000. A run that waits does not count. Default: 10,000. */
  readonly atOnce?: number | undefined
  /** The most runs that begin in any minute. Default: no limit. */
  readonly perMinute?: number | undefined
}

/**
 * A workflow's `changes`. A child is named as `NURSERY/CHILD`.
 *
 * A deploy's check of the open runs compares only names: it does not notice a result of another shape, or a workflow
 * that has left the code. `--trial 0` leaves the check out.
 *
 * A rollback makes no such check. Runs that have passed an added operation are then stuck until you deploy code that
 * has it, or that lists it as `removed`.
 */
export interface WorkflowChanges {
  /** New operations by name, each with the value that it returns in runs that have passed its place. Default: none. */
  readonly added?: Readonly<Record<string, unknown>> | undefined
  /** The names of operations that have left the code. Default: none. */
  readonly removed?: readonly string[] | undefined
}

/** What a workflow's `allow` decides on. */
export interface RunRequest<Result = unknown> {
  readonly user: string
  readonly key: string
  /** The state before the request. */
  readonly state: RunState<Result>
  /** One of `start`, `signal`, `cancel`, `$read`, `$watch`, `$follow`, `$list` and `$presence`. */
  readonly functionName: string
  /** Those of `start` or `signal`, as the page has sent them, or as the option `args` has made them. Otherwise it is empty. */
  readonly args: readonly unknown[]
}

/**
 * The handle of one run. It holds nothing open. Its calls are repeated like those of an entity, and throw the same errors.
 */
export interface WorkflowRun<Args extends unknown[] = any[], Result = any> {
  /** The workflow's name. */
  readonly workflow: string
  readonly key: string
  /** Starts the run, and resolves when that is durable. Returns false and changes nothing if the key was started before. */
  start(...args: Args): Promise<boolean>
  /**
   * Stores a signal for `flow.receive`, also before the start. Returns false if the run has ended.
   *
   * @throws RemoteActorError whose cause is `LimitExceeded`, if 10,000 signals are unread and the run does not wait for this one
   */
  signal(name: string, value?: unknown): Promise<boolean>
  /**
   * Cancels the run and its children, and does not wait for their clean-up. Returns false if the run is not open.
   *
   * A host that is frozen or cut off from the store loses its runs after 30 seconds, and can delay a cancel on the other hosts by a
   * few. One that is cut off aborts its own steps before then. A step on a frozen host can still act after its block
   * has ended, but it cannot commit.
   */
  cancel(): Promise<boolean>
  /**
   * Waits for the run's end, also through an outage of the store, and returns its result. A cancel point.
   *
   * @throws the run's error, or `Cancelled`
   * @throws GreenroomError `NO_SUCH_RUN` if the key is not started within 30 s, or is erased
   */
  result(): Promise<Result>
  read(): Promise<RunState<Result>>
  /** Yields the state, and again when it changes, until the run has ended. A slow reader skips to the newest. After an outage of the store, the last state may come again. */
  watch(): AsyncGenerator<RunState<Result>, void>
  /**
   * Yields what the run's steps `emit`, from the start of the current attempt, until the run has ended.
   *
   * The values are gone soon after the run has begun to wait. A parent's followers do not get those of its children.
   *
   * @example
   * ```ts
   * for await (const { index, value } of run.follow()) text = (index === 0 ? '' : text) + value
   * ```
   */
  follow(): AsyncGenerator<Emitted, void>
}

/** The result of `workflow`. An actor that has it among its `modules` runs it. */
export interface Workflow<Args extends unknown[] = any[], Result = any> extends ExposedModule {
  /**
   * Returns the handle of a run, without a call.
   *
   * @param key any text of up to 1,024 bytes
   */
  get(key: string): WorkflowRun<Args, Result>
  /**
   * Yields runs, as the `list` of a kind of entity does.
   *
   * @example
   * ```ts
   * for await (const { key, state } of order.list({ where: { status: 'stuck' } })) console.log(key, state.problem)
   * ```
   */
  list(options?: EntityQuery<RunFields>): AsyncGenerator<FoundEntity<RunState<Result>>, void>
  /** Returns the number of runs that match. */
  count(options?: EntityFilter<RunFields>): Promise<number>
  /** Removes runs with all their descendants, as the `erase` of a kind of entity does. Open ones get no clean-up. */
  erase(options: EraseOptions): Promise<Erased>
}

// oxlint-enable typescript/no-explicit-any
