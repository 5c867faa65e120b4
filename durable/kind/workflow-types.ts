// The public types of workflows.
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import type { SchemasOf } from '../../rpc/functions/standard-schema.ts'
import type { AnySignals, SignalArguments, SignalSchemas } from './page-types.ts'
import type { AnyFields, EntityFilter, EntityQuery, Erased, EraseOptions, FoundEntity } from './query-types.ts'
import type { BulkOptions, BulkReport, RunRetryOptions } from './retry-options.ts'
import type { Emitted, RunFields, RunState } from './run-state.ts'
import type { SqlTransaction } from './sql-transaction.ts'

// oxlint-disable typescript/no-explicit-any

/** Options for `workflow`. */
export interface WorkflowOptions<
  Args extends unknown[] = any[],
  Result = any,
  Signals = SignalSchemas,
  Fields = AnyFields,
> {
  /**
   * A schema for each argument after `flow`, as in `[z.string()]`. A call of `start` with other arguments throws, and starts
   * nothing. Restarts, the starts of children and those by `self.start` are not checked. Default: no check.
   */
  readonly args?: SchemasOf<Args> | undefined
  /**
   * A schema for each signal's value, as in `{ approve: z.void(), reject: z.string() }`. It types `signal` and `flow.receive`.
   * A signal with another name or value throws, and is not stored. Default: any name and value.
   */
  readonly signals?: Signals | undefined
  /**
   * Returns further values by which runs can be found, like an entity's `fields`. `shown` is undefined until the run shows
   * something. It is also called once without a run, to learn the names. `status`, `startedAt`, `user`, `group` and `ticket`
   * are taken. Default: none.
   *
   * If it throws for a run's arguments, the start fails. After any other fault the run's fields are null, and the log says why.
   */
  readonly fields?: ((run: { readonly args: Args; readonly shown: any }) => Fields) | undefined
  /** Makes queries quick, like an entity's `indexes`. Default: only `status` with `startedAt`. */
  readonly indexes?: readonly (readonly NoInfer<(keyof Fields | keyof RunFields) & string>[])[] | undefined
  /** As for an entity: a change of it makes queries use new fields from the start. Default: none. */
  readonly fieldsVersion?: number | string | undefined
  /**
   * The fields by which users may filter and sort, besides `status` and `startedAt`. A query reveals their values, for the runs
   * that `allow` admits. A user's query by another field is refused, except by `user` if `view` keeps that. Default: none, or
   * all if the workflow has no `view`.
   */
  readonly publicFields?: readonly NoInfer<(keyof Fields | keyof RunFields) & string>[] | undefined
  /** How many runs may be running. The others are `queued`, in order of arrival. Default: 1,000 in each replica. */
  readonly limits?: WorkflowLimits<Args> | undefined
  /** Says how the code differs from that of open runs. Default: no difference. */
  readonly changes?: WorkflowChanges | undefined
  /**
   * Milliseconds for which a run is kept after its end, or `Infinity`. Its key is then free again. Default: 7 days.
   *
   * So that a waiting `result()` gets it, a run stays for at least 5 seconds, unless its key is started again.
   */
  readonly keepMs?: Milliseconds | undefined
  /**
   * Decides whether the user of a page may make a request. It must be synchronous, and only `true` allows. It does not
   * apply to actors or invited guests. Default: all users are refused.
   */
  readonly allow?: ((request: RunRequest<Result>) => boolean) | undefined
  /**
   * Returns what a user sees in a read, a watch or a list. Keep `status` in it. Default: the whole state.
   *
   * A user sees what the run shows, its result and the errors that are meant for pages, unless this hides them. It may be called
   * with an error both whole and hidden, and the page gets only the result that it may see.
   */
  readonly view?: ((state: RunState<Result>, user: string) => unknown) | undefined
}

/** The limits of one tenant, or in `total` those of all together. They hold across the mesh. */
export interface WorkflowTotals {
  /** The most runs at a time, up to 10,000. A run does not count while it waits, also for a step's next attempt. Default: 10,000 for a tenant, and no total. */
  readonly atOnce?: number | undefined
  /**
   * The most runs that begin in any minute. They may all begin at once. Default: no limit.
   *
   * A run counts when its first step or child begins, also after a sleep or a `flow.restart`. It counts again for each retry
   * of a step, and when a crash or a stop has interrupted it. So the retries of steps that run together go one at a time.
   */
  readonly perMinute?: number | undefined
  /** Like `perMinute`, for any second. Default: no limit. */
  readonly perSecond?: number | undefined
}

/**
 * A workflow's `limits`. A new release's limits apply to the open runs too, once all replicas have it. If the text of `by`
 * or `priority` has changed, it is called again when a run's turn comes.
 */
export interface WorkflowLimits<Args extends unknown[] = any[]> extends WorkflowTotals {
  /** Names the tenant of a run from its arguments. Each tenant has the limits for itself. Default: all share them. */
  readonly by?: ((...args: Args) => string | number) | undefined
  /** Limits over all tenants, who then take turns. Default: none. */
  readonly total?: WorkflowTotals | undefined
  /** The most running runs in one replica, up to 10,000. Replicas may differ in it. Default: 1,000, or `atOnce` if that is higher. */
  readonly perReplica?: number | undefined
  /** Returns a finite number from a run's arguments. A higher one goes first within its tenant. Default: 0. */
  readonly priority?: ((...args: Args) => number | undefined) | undefined
}

/**
 * A workflow's `changes`. A child is named as `NURSERY/CHILD`, and a `receive` with a list by its first name.
 *
 * Putting steps into a `Promise.all`, or taking them out of one, needs no entry. But steps of one name are numbered in the
 * order of their calls, so that order must stay. If they overlap after another wave, taking them apart makes a run `stuck`.
 *
 * The check of the open runs in a deploy or rollback compares only names: it does not notice a result of another shape.
 */
export interface WorkflowChanges {
  /** New operations by name, each with the value that it returns in runs that have passed its place. Each run gets its own copy of plain data. Default: none. */
  readonly added?: Readonly<Record<string, unknown>> | undefined
  /**
   * The names of operations that have left the code. Runs that wait for one of them go on at once. Default: none.
   *
   * An added operation right after a removed one may be the same under a new name. So it does not run if a run has just
   * finished the removed operation. If the removed operation has only begun, the run is stuck until you retry it.
   */
  readonly removed?: readonly string[] | undefined
  /**
   * The new names of operations, by their old ones. Results, waits, attempts and idempotency keys stay, and older runs go on
   * showing the old name. A renamed `receive` takes signals of both names. Default: none.
   */
  readonly renamed?: Readonly<Record<string, string>> | undefined
}

/** What a workflow's `allow` decides on. */
export interface RunRequest<Result = unknown> {
  readonly user: string
  readonly key: string
  /** The state before the request. */
  readonly state: RunState<Result>
  /** One of `start`, `signal`, `cancel`, `$read`, `$watch`, `$follow`, `$list` and `$presence`. */
  readonly functionName: string
  /** The arguments of `start` or `signal`, as the page has sent them, or as the option `args` has made them. Otherwise it is empty. */
  readonly args: readonly unknown[]
}

/** Options for the `with` of a run or a workflow. `delayMs` and `replace` apply to `start`, `startMany` and `self.start`. */
export interface RunStartOptions {
  /**
   * Milliseconds from the start until the run may begin, up to 100 years. A negative number counts as 0. Default: 0.
   *
   * Until then it is `waiting`, runs no code and counts against no limit. It can be cancelled, and keeps its signals. It then
   * joins its queue as if it were started at that time. Runs that are due at almost the same time may begin in any order.
   */
  readonly delayMs?: Milliseconds | undefined
  /**
   * Whether to start a key that was started before. `start` then always returns true. With `delayMs`, this is a debounce.
   * Default: false.
   *
   * A run that has ended is deleted, and starts again. A run that has not begun gets the new arguments, delay and place in its
   * queue, and keeps its signals. A run that has begun goes on, and another run follows after its end, also after a failure. That
   * successor has the arguments and the due time of the last such start.
   *
   * `result()` and `watch()` go on to the successor's end. Signals go only to the present run. A cancel or a kill also drops
   * the successor. A `self.start` that is delivered after a later replacement or cancel is dropped, going by the hosts' clocks.
   */
  readonly replace?: boolean | undefined
  /**
   * An open transaction in the store's PostgreSQL database. `start`, `signal` and `cancel` then take effect if and only if it
   * commits, and need no replica. They always return true, because they do not look at the run. Default: none, so they
   * take effect at once.
   *
   * They write nothing if they throw: `InvalidArgument` for refused arguments, a pool, a client without `begin` or a store
   * that is not PostgreSQL, `STORE_MISMATCH` for another database, and `StoreFailed` for a missing right or migration.
   *
   * `delayMs` counts from the call. The run's `user` is `currentUser()`, and `allow` is not asked. A signal for which the run
   * has no room is dropped, with an error in the replica's log.
   */
  readonly transaction?: SqlTransaction | undefined
}

/**
 * The handle of one run. It holds nothing open. Its calls are repeated like those of an entity, and throw the same errors.
 */
export interface WorkflowRun<Args extends unknown[] = any[], Result = any, Signals = AnySignals> {
  /** The workflow's name. */
  readonly workflow: string
  readonly key: string
  /**
   * Starts the run, and resolves when that is durable. Returns false and changes nothing if the key was started before.
   * With `limits`, the starts of one actor are queued in the order of their calls, whether or not it awaits each.
   *
   * While no actor serves the workflow, the start is written to this process's `store` or `GREENROOM_STORE`, **which must be
   * that of the workers**. A default store and `memory:` are never used for that, and a guest does not do it.
   *
   * @throws GreenroomError `NO_MEMBER` after 30 s with neither a replica nor such a store
   */
  start(...args: Args): Promise<boolean>
  /**
   * Returns a handle of the same run whose starts have these options. A guest needs the right `call WORKFLOW#startWith` for
   * them, and a page's user cannot use them.
   *
   * @throws InvalidArgument
   * @example
   * ```ts
   * await reindex.get(id).with({ delayMs: 5_000, replace: true }).start(text)
   * ```
   */
  with(options: RunStartOptions): WorkflowRun<Args, Result, Signals>
  /**
   * Stores a signal for `flow.receive`, also before the start. Returns false if the run has ended.
   *
   * @throws RemoteActorError whose cause is `InvalidArgument`, if the workflow's `signals` refuse it
   * @throws RemoteActorError whose cause is `LimitExceeded`, if 10,000 signals are unread and the run does not wait for this one
   */
  signal<Name extends keyof Signals & string>(name: Name, ...value: SignalArguments<Signals[Name]>): Promise<boolean>
  /**
   * Cancels the run and its children, and does not wait for their clean-up. Returns false if the run is not open.
   *
   * A host that is frozen or cut off from the store loses its runs after 30 seconds, and can delay a cancel on the other hosts by a
   * few seconds. A host that is cut off aborts its own steps before then. A step on a frozen host can still act after its block
   * has ended, but it cannot commit.
   */
  cancel(): Promise<boolean>
  /**
   * Lets a failed or cancelled run go on in the present code, or tries a stuck run or a failing step at once. It resolves when
   * that is durable. Returns false and changes nothing if nothing has failed.
   *
   * Finished steps and children stay finished, idempotency keys stay, and unread signals keep their order. Attempts and
   * timeouts begin anew. Unfinished children go on, with the arguments that the code now gives them. If the run has ended
   * at a failed step of its clean-up, a retry only finishes that clean-up.
   *
   * Where grants are required, it needs the rights `end` and `call WORKFLOW#$retry`, and with `from` or `restartChildren` also `call WORKFLOW#$restart`.
   *
   * @throws GreenroomError `RETRY_REFUSED` with the reason and the cure, as when the run or a child has cleaned up, its code still throws, or it is a child
   * @example
   * ```ts
   * await importing.get('17').retry()
   * await importing.get('18').retry({ from: 'extract' })
   * ```
   */
  retry(options?: RunRetryOptions): Promise<boolean>
  /**
   * Waits for the run's end, also through an outage of the store, and returns its result. A cancel point.
   *
   * @throws the run's error, or `Cancelled`
   * @throws GreenroomError `NO_SUCH_RUN` if the key is not started within 30 s, or is erased
   */
  result(): Promise<Result>
  /** Returns the run's present state. A key that was never started, or was deleted, has the status `new`. */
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

/** Starts many runs of one workflow. Each workflow has these methods. */
export interface BulkStarts<Args extends unknown[] = any[]> {
  /**
   * Starts a run for each `[key, ...args]`, and resolves when all are durable. It returns for each whether it was new, as
   * `start` does, and needs the same rights. With `limits`, the runs are queued in the order of the list.
   *
   * **Outside a transaction it is not atomic.** After a failure or a cancel, some runs may have started. Without `replace`,
   * it is safe to repeat the whole list.
   *
   * The list is copied at the call, and checked in this process before any run starts. Of two starts with one key, the first
   * counts and the second gives false. With `replace`, the last counts and both give true.
   *
   * If you build the list in a variable, TypeScript needs `as const` after each entry. In a workflow, call this in a
   * step, or use a nursery if the runs should end with their parent.
   *
   * The starts leave 1,000 at a time, so a later call can overtake them unless you await this one. In a step or an entity's
   * function each is a call of its own, which commits once and gives a later attempt the same result.
   *
   * @throws InvalidArgument with `index` and `cause`, if a key or its arguments are refused. Nothing is started.
   * @throws LimitExceeded for over 1,000,000 starts or 1 GiB of arguments. Nothing is started.
   * @throws StartsFailed outside a transaction, if a start fails. It says which have succeeded.
   * @example
   * ```ts
   * const isNew = await mail.startMany(users.map((user) => [user.id, user.email]))
   * ```
   */
  startMany(starts: Iterable<readonly [key: string, ...args: Args]>): Promise<boolean[]>
  /**
   * Returns a `startMany` whose starts have these options. `delayMs` counts from when each start is stored, so delayed
   * runs may be queued in another order than the list's.
   *
   * With `transaction`, all starts commit together. They do not look at the runs, so a key that was started before also gives
   * true. Once the first is written, a cancel waits for the rest.
   *
   * @throws InvalidArgument
   * @example
   * ```ts
   * await mail.with({ delayMs: 60_000 }).startMany([['ada', 'ada@example.com']])
   * ```
   */
  with(options: RunStartOptions): BulkStarts<Args>
}

/** The result of `workflow`. An actor that has it among its `modules` runs it. */
export interface Workflow<Args extends unknown[] = any[], Result = any, Signals = AnySignals, Fields = object>
  extends ExposedModule, BulkStarts<Args> {
  /**
   * Returns the handle of a run, without a call.
   *
   * @param key any text of up to 1,024 bytes
   */
  get(key: string): WorkflowRun<Args, Result, Signals>
  /**
   * Yields runs, as the `list` of a kind of entity does.
   *
   * @example
   * ```ts
   * for await (const { key, state } of order.list({ where: { status: 'stuck' } })) console.log(key, state.problem)
   * ```
   */
  list(options?: EntityQuery<RunFields & Fields>): AsyncGenerator<FoundEntity<RunState<Result>>, void>
  /** Returns the number of runs that match. */
  count(options?: EntityFilter<RunFields & Fields>): Promise<number>
  /**
   * Retries the runs that match, the oldest first, and does not wait for their ends. Without a `status`, it takes the failed
   * ones. They keep to the workflow's `limits`. A run that is refused stops no other, and is in the report.
   *
   * After an interruption, call it again for the runs that then match. It needs the rights for `list` and for a run's `retry`.
   *
   * @throws InvalidArgument without a filter, or if `prefix` is empty or undefined
   * @example
   * ```ts
   * const { changed, refusals } = await importing.retry({ where: { status: 'failed' } })
   * ```
   */
  retry(options: BulkOptions<RunFields & Fields> & RunRetryOptions): Promise<BulkReport>
  /**
   * Cancels the runs that match, as {@link retry} retries them. Without a `status`, it takes all open ones.
   *
   * It reads up to 1,000 runs ahead, so one that was `queued` may have begun when its cancel comes. `pause` prevents that.
   *
   * @throws InvalidArgument without a filter, or if `prefix` is empty or undefined
   * @example
   * ```ts
   * await importing.cancel({ prefix: 'acme/' })
   * ```
   */
  cancel(options: BulkOptions<RunFields & Fields>): Promise<BulkReport>
  /**
   * Removes runs as the `erase` of a kind of entity does, with all their descendants, also if the runs themselves have expired.
   * Open ones get no clean-up. A run that a step has started with `get(key).start()` is no descendant, and needs its own erase.
   */
  erase(options: EraseOptions): Promise<Erased>
  /**
   * Pauses the runs of one tenant of `limits.by`, or without an argument all runs. The pause is stored, and lasts until `resume`
   * or `erase({ all: true })`.
   *
   * Running steps finish. Once this has resolved no other step begins, and runs that could go on are `queued`. Starts and
   * signals are still stored, and timeouts still pass. A cancelled run that has begun cleans up only after the pause.
   * A replica that does not answer within 3 seconds is named in the log, and follows when it next reads the store.
   *
   * Where grants are required, it needs the rights `end` and `call WORKFLOW#$pause`.
   *
   * @throws InvalidArgument if the tenant is neither a string nor a number. `undefined` does not stand for all.
   * @throws RemoteActorError whose cause is `InvalidArgument` for a tenant without `limits.by`, or `LimitExceeded` if 10,000 are paused
   * @example
   * ```ts
   * await encode.pause('acme')
   * await encode.resume('acme')
   * ```
   */
  pause(...tenant: [] | [tenant: string | number]): Promise<void>
  /**
   * Ends the pause of one tenant, or without an argument all pauses. It does nothing if there is none.
   *
   * Where grants are required, it needs the rights `end` and `call WORKFLOW#$resume`.
   *
   * @throws InvalidArgument if the tenant is neither a string nor a number. `undefined` does not stand for all.
   * @throws RemoteActorError whose cause is `InvalidArgument`, for one tenant while the whole workflow is paused
   */
  resume(...tenant: [] | [tenant: string | number]): Promise<void>
}

// oxlint-enable typescript/no-explicit-any
