import type { Milliseconds, PointInTime } from '../../node/scopes/times.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import type { AnyFields, EntityFilter, EntityQuery, Erased, EraseOptions, FoundEntity } from './query-types.ts'
import type { ListedFunction } from './type-checks.ts'
import type { WorkflowRun } from './workflow-types.ts'

/**
 * A function of an entity. It may run twice, but commits once.
 *
 * An `async` function holds its key until it returns, and other calls to that key wait. Pass `currentSignal()` to
 * whatever it waits for, so that a cancel or a timeout can end the wait. Once its call is cancelled, the function can
 * no longer commit. If it still runs 30 s later, it loses the key.
 *
 * A function that returns a promise starts only when the previous call to its key is durable. A synchronous function
 * need not wait for that after its first run, so synchronous functions are much faster on one busy key.
 *
 * `CALL_CYCLE` comes at once if a chain of nested calls returns to one of its own keys. It takes a few seconds if
 * separate calls wait for each other. These cycles are not detected, and end only when a call times out:
 *
 * - a cycle that passes through an exposed function of an ordinary actor;
 * - a cycle through a timer that runs on another replica than its key's calls, as during a deploy;
 * - a cycle whose calls are all still held back in their callers, because their keys are busy.
 */
// oxlint-disable-next-line typescript/no-explicit-any
export type EntityFunction<State, Args extends unknown[] = any[], Result = unknown> = (
  self: Self<State>,
  ...args: Args
) => Result

/** What a function sees of its entity. All its changes commit together when it returns, and none if it throws. */
export interface Self<State> {
  readonly key: string
  /**
   * The user whose page has called, as `authenticate` of `acceptPages` named them. It is undefined in calls of actors and
   * invited guests, and in timers, sends and nested calls.
   */
  readonly user?: string | undefined
  /** A fresh copy for each call. Change it or replace it. It holds whatever a call can send, up to 1 MiB. */
  state: State
  /**
   * The same in each run of one call or timer. If the caller gave an `id`, it is that id; for a user, it is a hash of
   * the id and the user's name. Use it as an idempotency key.
   */
  readonly callId: string
  /** The number of this attempt of a timer or send, from 1. It is always 1 in a call. */
  readonly attempt: number
  /** Why the last attempt failed, in a retry and in `otherwise`. Up to 500 characters; undefined before any failure. */
  readonly lastError: string | undefined
  /** The current time in milliseconds since 1970. Unlike `Date.now()`, it follows a test's fake clock. */
  readonly now: number
  /** In a run of a schedule, the time that it is for. After downtime that is the first time that was missed. */
  readonly scheduledAt: Date | undefined
  /**
   * Calls a function of another entity, or of this one, after this call has committed, usually within milliseconds.
   * That function may run again after a failure, but it commits once. Sends have no order, and their results are
   * dropped.
   *
   * @throws GreenroomError `STORE_MISMATCH` if the target's kind is served from another store
   */
  send<Other, Args extends unknown[], Listed = unknown>(
    to: Entity<Other, Listed>,
    fn: ListedFunction<Self<NoInfer<Other>>, NoInfer<Listed>, Args, unknown>,
    ...args: NoInfer<Args>
  ): void
  /**
   * Starts a run of a workflow after this call has committed, as `send` would. A key that was started before stays as it is,
   * unless the handle is `with({ replace: true })`. With `limits`, an entity's starts are queued in their order.
   *
   * @throws GreenroomError `STORE_MISMATCH` if the workflow is served from another store
   * @example
   * ```ts
   * self.start(order.get(self.key), self.state.cart)
   * ```
   */
  start<Args extends unknown[]>(run: WorkflowRun<Args>, ...args: NoInfer<Args>): void
  /** Cancels a run after this call has committed. A start that is still on its way is cancelled too. */
  cancel(run: WorkflowRun): void
  /**
   * Sets a timer that calls a function of this entity later. The function commits once. If it fails, it is tried again
   * as `retries` says.
   *
   * @param name up to 256 bytes; it replaces this entity's timer of that name
   * @param when a `Date`, or a delay in milliseconds, up to 100 years from now. A time in the past means at once.
   * @throws InvalidArgument if `when` is neither, or is a number within ten years of the present timestamp
   */
  setTimer<Args extends unknown[]>(
    name: string,
    when: Milliseconds | PointInTime,
    fn: EntityFunction<State, Args>,
    ...args: NoInfer<Args>
  ): void
  /**
   * Returns when a timer of this entity is due, or when its next attempt is. Returns undefined if it is not set, is parked,
   * or is the one that is running.
   *
   * @throws StoreFailed if the store cannot be read
   */
  timerDue(name: string): Promise<Date | undefined>
  /** Removes a timer, if it is set. */
  clearTimer(name: string): void
  /** Removes the entity's timers and resets `state` to the initial one, which takes no room. Sends to it remain. */
  delete(): void
}

/** Options for an entity's `with`. */
export interface EntityCallOptions {
  /** Milliseconds for each call with its repeats, up to 24 hours. Default 30,000, and no limit for `watch`. */
  readonly timeoutMs?: Milliseconds
  /** Aborting the signal cancels calls and watches, which reject with its reason. Default: none. */
  readonly signal?: AbortSignal
  /**
   * Makes a call idempotent for 24 hours: another call with the same key, function and id returns the first result. Up
   * to 256 bytes. Default: none.
   */
  readonly id?: string
  /**
   * Makes a nested call run each time that its outer function does. It can then commit more than once. An `id` overrides
   * this. Default: false, so a repeat gets the result of the first run, and changes nothing. A repeat with other
   * arguments makes its workflow's run `stuck`, or parks its timer.
   */
  readonly fresh?: boolean
  /** Milliseconds that a cancel waits for the function's clean-up, before it goes on with a warning. Default: 1,000. */
  readonly graceMs?: Milliseconds
}

/** Options for `list`. */
export interface EntityListOptions {
  /** Only keys that begin with this. Giving `undefined` is an error. Default: all. */
  readonly prefix?: string
  /** Only keys that come after this one. Default: from the first. */
  readonly after?: string
}

/** The handle of one key. It holds nothing open. `Listed` has the arguments that the kind's functions take. */
// oxlint-disable-next-line typescript/no-explicit-any
export interface Entity<State, Listed = any> {
  readonly kind: string
  readonly key: string
  /**
   * Calls a function as one transaction, and resolves when that is durable. After a timeout, a cancel or `STORE_FAILED`
   * the call has committed once or not at all; give an `id` to repeat it safely.
   *
   * @throws RemoteActorError if the function threw, which rolls it back; `cause` is its error
   * @throws DeadlineExceeded after `timeoutMs`
   * @throws GreenroomError `NO_MEMBER`, `CALL_CYCLE`, `STATE_TOO_NEW`, `STORE_FAILED` or `STORE_MISMATCH`
   */
  run<Args extends unknown[], Result>(
    fn: ListedFunction<Self<State>, Listed, Args, Result>,
    ...args: NoInfer<Args>
  ): Promise<Awaited<Result>>
  /**
   * Returns the committed state, without waiting for a running call. Inside a timer, each attempt reads the state anew,
   * whereas a nested `run` returns its first result again.
   *
   * @throws DeadlineExceeded after `timeoutMs`
   * @throws GreenroomError `NO_MEMBER`, `STATE_TOO_NEW`, `STORE_FAILED` or `STORE_MISMATCH`
   * @example
   * ```ts
   * const { status } = await orders.get('17').read()
   * ```
   */
  read(): Promise<State>
  /**
   * Yields the state, and then committed states as it changes. A slow reader skips to the newest. If the replica that
   * serves the watch drains or dies, the watch continues at another.
   *
   * It throws after 30 s without a replica or without the store. A change from outside the mesh, such as
   * `greenroom entities set`, takes up to a second to show for every 100 keys that are watched at the replica.
   */
  watch(): AsyncGenerator<State, void>
  /**
   * Yields the sorted names of the users whose pages watch this key, on all hosts, and again when they change. As with
   * {@link watch}, a slow reader skips to the newest list, and the stream outlives its replica.
   *
   * Only `watch()` makes a user present; following `presence()` does not. A user with several tabs is listed once.
   * Actors and invited guests have no user name, and are not listed.
   *
   * The list is correct again a second after a tab closes or an instance ends, within 40 s after a page has lost its
   * network, and within 30 s after an instance has frozen. When the key's replica ends, names may be missing until the
   * watches have moved, usually within seconds.
   *
   * Each change sends the whole list to every follower, at most ten times a second. For a crowd of thousands, let one
   * actor follow the presence and publish only the count.
   *
   * @example
   * ```ts
   * for await (const users of rooms.get('lobby').presence()) console.log(users)
   * ```
   */
  presence(): AsyncGenerator<string[], void>
  /**
   * Returns a new handle with these options. Signals from earlier `with` calls still apply, and any other option
   * replaces its earlier value.
   */
  with(options: EntityCallOptions): Entity<State, Listed>
}

/** The result of `entity`. An actor that has it among its `modules` serves the kind. */
// oxlint-disable-next-line typescript/no-explicit-any
export interface EntityKind<State, Listed = any, Fields = AnyFields> extends ExposedModule {
  /**
   * Returns the handle of a key, without a call. Every key exists, with the initial state.
   *
   * A key that has never changed, and has never had a timer or received a send, takes no room in the store.
   *
   * @param key any text of up to 1,024 bytes
   */
  get(key: string): Entity<State, Listed>
  /**
   * Yields the stored entities in the order of their keys' UTF-8 bytes, or those that match a query on the kind's `fields`.
   * It sees every call that was acknowledged before it began. It reads page by page, so the result is not a snapshot.
   *
   * If a migration throws, the list yields the entities before that one, and then fails with an error that names the
   * key. A cursor does not expire. An entity whose sorted field changes between two pages may come twice or not at all.
   *
   * @throws InvalidArgument if the query is malformed, or names a field that the kind lacks
   * @throws GreenroomError `FIELDS_STALE` after waiting 30 s for a repair of fields, or `FIELDS_FAILED`
   * @throws StoreFailed if the store fails, or is one of your own that cannot run queries
   * @example
   * ```ts
   * const unpaid = bookings.list({ where: { status: 'unpaid' }, orderBy: { at: 'desc' }, limit: 50 })
   * for await (const { key, state, cursor } of unpaid) console.log(key, state, cursor)
   * ```
   */
  list(options?: EntityListOptions): AsyncGenerator<{ key: string; state: State }, void>
  /** With `where`, `orderBy`, `limit` or `cursor`, each result also has a cursor from which a later list can continue. */
  list(options: EntityQuery<Fields>): AsyncGenerator<FoundEntity<State>, void>
  /**
   * Returns the number of stored entities that match, at one moment. It throws like {@link list}.
   *
   * @example
   * ```ts
   * const open = await bookings.count({ where: { status: { in: ['held', 'unpaid'] } } })
   * ```
   */
  count(options?: EntityFilter<Fields>): Promise<number>
  /**
   * Removes states, fields, timers, the sends to these keys and the stored results of their calls, and cancels their
   * running timers and sends. A repeated call does not run again, but fails with `ERASED`. It has no timeout. If it is
   * interrupted, run it again.
   *
   * These remain:
   *
   * - backups, exports, standbys' logs, and your own logs and history, which records the prefix or key of each
   *   `erase()`;
   * - copies in other entities and runs, in the results of their calls, and in sends to them;
   * - the key and the id of each recent call, until its receipt expires: about 24 hours for a call with an id;
   * - old versions in the database's files, until it reuses the space or you run `vacuum full` (PostgreSQL) or `vacuum`
   *   (SQLite);
   * - states in the memory of replicas, until a key's next call or a restart. After the command, an async function can
   *   see such a state once, in a run that does not commit.
   *
   * Under grants, erasing needs both `end` and `call KIND#$erase`. A user's page cannot erase.
   *
   * @throws InvalidArgument unless exactly one option is given, or if the prefix is empty
   * @throws RemoteActorError whose cause has the code `ENTITY_BUSY`, if calls keep writing these keys
   * @throws StoreFailed if the store fails, or is one of your own that cannot erase
   * @example
   * ```ts
   * const { entities } = await bookings.erase({ prefix: 'acme/' })
   * ```
   */
  erase(options: EraseOptions): Promise<Erased>
}
