// The options of `entity`. read-entity-options.ts checks them at run time.
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { SchemasOf } from '../../rpc/functions/standard-schema.ts'
import type { EntityFunction } from './entity-types.ts'
import type { AnyFields } from './query-types.ts'
import type { AnyFunctions, ArgumentsOf } from './type-checks.ts'

/** Options for `entity`. */
export interface EntityOptions<State, Functions = AnyFunctions, Fields = AnyFields, View = unknown> {
  /** Returns the state of a key that has none stored. Required. */
  readonly initial: () => State
  /**
   * For each function's name, a schema for each argument after `self`, as in `{ post: [z.string().max(1_000)] }`. The function
   * gets their outputs. A call with other arguments runs nothing, and its `cause` is an `InvalidArgument` with `argument`,
   * which counts from 1, and `issues`. Timers and sends are not checked. Default: no check.
   */
  readonly args?: { readonly [Name in keyof Functions]?: SchemasOf<ArgumentsOf<Functions[Name]>> | undefined }
  /**
   * `migrations[n]` turns a state of version n into version n + 1 when it is loaded. It can also change the arguments of
   * timers and sends that were stored before it. Only ever append to the list. Default: none.
   */
  readonly migrations?: readonly EntityMigration<keyof Functions>[]
  /**
   * Returns the values by which entities can be found: strings, numbers, booleans, dates or null. They commit with the
   * state, and a call fails if this throws. It must be synchronous, depend only on the state, and return all its names
   * for the initial state too. When its text changes, the stored fields are computed again. Default: none.
   *
   * A row is *stale* if it lacks current fields. That happens when you add or change `fields`, append a migration,
   * import entities, or write with `greenroom entities set`. A replica repairs stale rows in the background, and goes
   * on after a restart.
   *
   * A query never leaves out a stale row. With fewer than 1,000, it computes their fields itself. With more, it waits
   * for the repair, and after 30 s fails with `FIELDS_STALE`. A new replica compares all rows with their stored fields,
   * so it also finds a changed helper. If `fields` throws on a stored state, a deploy that finds it is refused.
   * Otherwise `greenroom doctor` names the key, and queries that cover it fail with `FIELDS_FAILED`. Calls to that
   * entity go on, so that it can be corrected.
   */
  readonly fields?: (state: State) => Fields
  /**
   * Makes queries quick. Each index lists up to 8 fields: first those that a query compares for equality, and then the one
   * that it sorts by or gives a range. Up to 16 indexes. Default: none, so a query may read all of the kind's rows.
   *
   * An index never changes an answer, and takes texts of any length. In PostgreSQL it holds 384 characters, shared evenly
   * by its fields. Longer texts that begin alike are compared one by one.
   *
   * A replica drops the indexes that you remove.
   */
  readonly indexes?: readonly (readonly NoInfer<keyof Fields & string>[])[]
  /**
   * A change of it makes queries use new fields from the start. Without that, a replica finds the rows that a changed helper
   * of `fields` affects in the background, and queries see their old values until it has reached them. Default: none.
   */
  readonly fieldsVersion?: number | string
  /**
   * The fields that `view` hides from no user whom `allow` admits. A user's query can use an index only for these. Other
   * fields are computed from each entity's view. Default: none, or all if the kind has no `view`.
   *
   * A query by a field that the views cannot give throws `InvalidArgument`. To find that out without a hidden value, greenroom
   * also calls `fields` and `view` with sample values. A field is null in the views that leave it out, if others have it. A value
   * that `view` puts in place of the real one counts as the real one.
   */
  readonly publicFields?: readonly NoInfer<keyof Fields & string>[]
  /**
   * How timers and sends are retried, with an entry for each function's name. Default: for ever, with 30 s for each
   * attempt.
   */
  readonly retries?: {
    readonly [Name in keyof Functions]?: EntityRetryOptions<State, ArgumentsOf<Functions[Name]>> | undefined
  }
  /** How many timers and sends may run in the whole mesh, with an entry for each function's name. Default: no limit. */
  readonly limits?: { readonly [Name in keyof Functions]?: EntityLimits | undefined }
  /**
   * When functions run by themselves, with an entry for each function's name. Such a function gets no arguments, and
   * each scheduled run commits once in the whole mesh. Default: none.
   */
  readonly schedules?: { readonly [Name in keyof Functions]?: EntityScheduleOptions | undefined }
  /**
   * Decides whether the user of a page may make a request. It is called inside each call's transaction, and at each
   * change of a watched key. It must be synchronous, and only `true` allows. It does not apply to actors or invited
   * guests. Default: all users are refused.
   *
   * If it refuses, a call, read or watch throws `NotGranted`, and a list or count leaves that key out.
   *
   * - If `allow` or `view` throws, the user gets an error without details, and the replica logs the cause.
   * - `allow` is also asked when a page repeats a call whose answer was lost. If the first run ended that very user's
   *   access, the repeat throws `NotGranted` although the call has committed.
   * - A change that ends a user's access ends their watch at once, if a call in this mesh made it. A change from
   *   outside, such as `greenroom entities set`, can take longer.
   */
  readonly allow?: (request: EntityRequest<State>) => boolean
  /**
   * Returns what a user sees of the state in a read, a watch or a list. It must be synchronous. If it changes its
   * argument, nobody else sees that, but watches get slower.
   * It does not filter the results of functions. Default: the whole state.
   *
   * Like `allow`, it must depend only on its arguments.
   */
  readonly view?: (state: State, user: string) => View
}

// oxlint-disable typescript/no-explicit-any

/**
 * An entry of an entity's `migrations`: a function that returns the new state, or an object with such a function as
 * `state`, and with `args`. Either may be left out.
 *
 * `args` has an entry for each function whose stored work has arguments. It gets the old arguments, and returns the list
 * of new ones. A replica warns when older work meets a migration without such an entry. Work that was stored without a
 * version counts as older than all migrations.
 *
 * @example
 * ```ts
 * const toAmounts: EntityMigration = {
 *   state: (old: { cents: number }) => ({ balance: old.cents }),
 *   args: { debit: (cents: number) => [{ amount: cents }] },
 * }
 * ```
 */
export type EntityMigration<Name extends PropertyKey = string> =
  | ((old: any) => unknown)
  | {
      readonly state?: (old: any) => unknown
      readonly args?: { readonly [Key in Name]?: (...old: any[]) => readonly unknown[] }
    }

/**
 * An entry of an entity's `retries`. It applies to timers, sends and schedules, and not to calls.
 *
 * A healthy mesh runs each attempt once, also during a deploy. These events use an attempt:
 *
 * - The replica crashes.
 * - The replica is blocked, frozen or cut off from its store. Silence proves no death, so the attempt stays with it until `timeoutMs`
 *   and 10 s more have passed, or for 5 minutes of silence. It can still commit later, unless `otherwise` or another
 *   attempt has begun.
 * - The function ignores its timeout. It is abandoned 1 s later, and may go on running beside the next attempt, but
 *   cannot commit.
 * - The entity is changed during the run, by an operator or because the replica was silent for 15 s. The function is
 *   cancelled.
 *
 * A planned stop that cuts an attempt off, and a store that is down at the commit, repeat the run with the same
 * `self.attempt`. So does a conflict of a send whose function is quick and synchronous, and has no entry in `retries`
 * or `limits`. A run whose commit is refused is logged, and `greenroom describe` and the metrics count it.
 *
 * A replica that lacks the function, or a migration of the state or the arguments, hands the work to another replica.
 * If no replica can run the work, it is listed as failing. It keeps its used attempts until a minute after it was due.
 * If the code comes back later, its attempts begin again from 1.
 */
export interface EntityRetryOptions<State, Args extends unknown[] = any[]> {
  /**
   * The number of attempts, the first included. An error, a timeout, a crash and a refused commit each use one. Default:
   * no limit.
   */
  readonly attempts?: number
  /** Milliseconds for each attempt, up to 24 hours. Default: 30,000. */
  readonly timeoutMs?: Milliseconds
  /**
   * Milliseconds until the next attempt, or a synchronous function that chooses them. It gets what was thrown, and the
   * number of the failed attempt. After a timeout, a crash or a refused commit it gets an error that says so. `undefined`
   * keeps the default, and `false` gives up at once, as after the last attempt. Default: 1 s, doubled each time up to 1
   * hour, and made up to 50% shorter or longer at random unless the clock is fake.
   */
  readonly delayMs?: Milliseconds | ((error: any, attempt: number) => Milliseconds | false | undefined)
  /**
   * A function of this kind that runs after the last attempt, with the same arguments and `callId`, and commits once.
   * Default: the work is parked.
   *
   * If it fails, it is retried according to its own entry in `retries`. The entity can clear a parked timer, or set it
   * again.
   */
  readonly otherwise?: EntityFunction<State, Args>
}

// oxlint-enable typescript/no-explicit-any

/**
 * An entry of an entity's `limits`. It applies to each attempt of a timer, send or schedule, and not to calls. Work waits
 * for it without using an attempt.
 *
 * Each replica takes an equal share of a limit, and spaces its runs evenly. It does not lend that share to others, so
 * work on a few keys may not reach the limit.
 *
 * A limit is exact while the replicas stay the same. A draining replica keeps its share, and so does a lost one until
 * the function's `timeoutMs` has passed. It can be exceeded in these cases:
 *
 * - A replica starts: It uses its share at once, while the others finish the runs that they have begun. With one old
 *   and one new replica, that is up to 50%. A limit of 1 is not exceeded.
 * - A share moves to another replica: That one does not know when the last run began, so `perMinute` can be exceeded by
 *   one run for each replica.
 * - A network partition outlasts `timeoutMs`, or 5 minutes: Each side that reaches the store uses the whole limit.
 */
export interface EntityLimits {
  /** The most attempts at a time. Default: no limit. */
  readonly atOnce?: number
  /** The most runs that begin in any minute. Each replica spaces its part of them evenly. Default: no limit. */
  readonly perMinute?: number
}

/**
 * An entry of an entity's `schedules`.
 *
 * Each scheduled time becomes a send, with its own retries. Deploys and changes of the clock have these effects:
 *
 * - A deploy changes the pattern: The new pattern applies from the start of the first new replica, and the old one
 *   until the last old replica stops. A time that matches both patterns commits once.
 * - A deploy removes the schedule: The schedule ends when the last old replica stops. Runs that are already in the
 *   store still need their function. If you add the schedule again later, the gap counts as downtime, so one run
 *   follows at once if a time was missed.
 * - Summer time begins: A fixed time in the skipped hour, such as 02:30, runs when the gap ends. In a zone where the
 *   gap ends at midnight, that day has no run.
 * - Summer time ends: A fixed time in the repeated hour is due only the first time.
 * - You export and import the store: The export leaves out how far each schedule has come. After the import, each
 *   schedule begins with its next time.
 *
 * A pattern with `*` or a step in its time fields keeps its interval through both changes of
 * the clock.
 */
export interface EntityScheduleOptions {
  /**
   * Minute, hour, day, month and weekday, such as `0 3 * * *`, with an optional field for seconds in front. A replica
   * with an invalid pattern fails to start. Required.
   *
   * `mon-fri` and `@daily` work too. AWS's patterns, whose sixth field is the year, are refused.
   */
  readonly cron: string
  /**
   * An IANA name, such as `Europe/Berlin`. Default: `UTC`.
   *
   * An offset such as `-05:00` works too. Misleading names, such as `BST`, `EST` and `Etc/GMT+5`, are refused.
   */
  readonly timeZone?: string
  /** The key of the entity that runs the function. Default: the function's name. */
  readonly key?: string
  /**
   * What happens to a time while the last run is still waiting, running or being retried. `skip` leaves it out, and
   * `queue` runs it afterwards. Default: `queue`.
   *
   * `skipWhileOpen` is like `skip`, and also skips a time until the runs that the function last gave to
   * `self.start` have ended. A `stuck` run is open too.
   *
   * The log and `greenroom doctor` warn of runs that pile up. `greenroom describe` and the metrics count the skipped
   * times.
   */
  readonly overlap?: 'skip' | 'skipWhileOpen' | 'queue'
}

/** What an entity's `allow` decides on. */
export interface EntityRequest<State> {
  readonly user: string
  readonly key: string
  /** The state before the call. Do not change it. */
  readonly state: State
  /** Such as `post`, or one of `$read`, `$watch`, `$list` and `$presence`. */
  readonly functionName: string
}
