// The options of `entity`. read-entity-options.ts checks them at run time.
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
   */
  readonly fields?: (state: State) => Fields
  /**
   * Makes queries quick. Each index lists up to 8 fields: first those that a query compares for equality, and then the one
   * that it sorts by or gives a range. Up to 16 indexes. Default: none, so a query may read all of the kind's rows.
   */
  readonly indexes?: readonly (readonly NoInfer<keyof Fields & string>[])[]
  /** Change it when `fields` gives other values although its text is the same, as after a change of a helper. Default: none. */
  readonly fieldsVersion?: number | string
  /**
   * The fields that `view` hides from no user whom `allow` admits. A user's query can use an index only for these. Other
   * fields are computed from each entity's view. Default: none, or all if the kind has no `view`.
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
   */
  readonly allow?: (request: EntityRequest<State>) => boolean
  /**
   * Returns what a user sees of the state in a read, a watch or a list. It must be synchronous. A change of the state
   * reaches nobody else, but makes watches slower. It does not filter the results of functions. Default: the whole state.
   */
  readonly view?: (state: State, user: string) => View
}

// oxlint-disable typescript/no-explicit-any

/**
 * An entry of an entity's `migrations`: a function that returns the new state, or an object with such a function as
 * `state`, and with `args`. Either may be left out.
 *
 * `args` has an entry for each function whose stored work has arguments. It gets the old arguments, and returns the list
 * of new ones. A replica warns when older work meets a migration without such an entry. Work that a release before 0.5.0
 * has stored counts as older than all migrations.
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

/** An entry of an entity's `retries`. It applies to timers, sends and schedules, and not to calls. */
export interface EntityRetryOptions<State, Args extends unknown[] = any[]> {
  /**
   * The number of attempts, the first included. An error, a timeout, a crash and a refused commit each use one. Default:
   * no limit.
   */
  readonly attempts?: number
  /** Milliseconds for each attempt, up to 24 hours. Default: 30,000. */
  readonly timeoutMs?: number
  /**
   * Milliseconds until the next attempt, or a synchronous function that chooses them. It gets what was thrown, and the
   * number of the failed attempt. After a timeout, a crash or a refused commit it gets an error that says so. `undefined`
   * keeps the default, and `false` gives up at once, as after the last attempt. Default: 1 s, doubled each time up to 1
   * hour, and made up to 50% shorter or longer at random unless the clock is fake.
   */
  readonly delayMs?: number | ((error: any, attempt: number) => number | false | undefined)
  /**
   * A function of this kind that runs after the last attempt, with the same arguments and `callId`, and commits once.
   * Default: the work is parked.
   */
  readonly otherwise?: EntityFunction<State, Args>
}

// oxlint-enable typescript/no-explicit-any

/**
 * An entry of an entity's `limits`. It applies to each attempt of a timer, send or schedule, and not to calls. Work waits
 * for it without using an attempt.
 */
export interface EntityLimits {
  /** The most runs at a time. Default: no limit. */
  readonly atOnce?: number
  /** The most runs that begin in any minute. Each replica spaces its part of them evenly. Default: no limit. */
  readonly perMinute?: number
}

/** An entry of an entity's `schedules`. */
export interface EntityScheduleOptions {
  /**
   * Minute, hour, day, month and weekday, such as `0 3 * * *`, with an optional field for seconds in front. A replica
   * with an invalid pattern fails to start. Required.
   */
  readonly cron: string
  /** An IANA name, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string
  /** The key of the entity that runs the function. Default: the function's name. */
  readonly key?: string
  /**
   * What happens to a time while the last run is still waiting, running or being retried. `skip` leaves it out, and
   * `queue` runs it afterwards. Default: `queue`.
   */
  readonly overlap?: 'skip' | 'queue'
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
