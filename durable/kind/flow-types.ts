// The public types of what a workflow's function gets.
import type { Milliseconds, PointInTime } from '../../node/scopes/times.ts'
import type { AnySignals, SignalValue } from './page-types.ts'
import type { SqlTransaction } from './sql-transaction.ts'
import type { Workflow } from './workflow-types.ts'

// oxlint-disable typescript/no-explicit-any

/**
 * What a workflow's function uses to act and to wait. Each operation is stored under its name and its count in the run, such
 * as `charge#1`. A name has 1 to 200 bytes. Each operation throws `Cancelled` after a cancel.
 *
 * Steps may overlap each other. Any other overlap makes the run `stuck`, and so does a return while an operation is open.
 *
 * A run has up to 250,000 operations and signals, with 256 MiB in all. A child counts as two. Beyond that, operations
 * throw `LimitExceeded`. `restart` begins the count again.
 */
export interface Flow<Signals = AnySignals> {
  /** The run's key. */
  readonly key: string
  /** The user whose page has started this run or its topmost parent, if any. */
  readonly user: string | undefined
  /**
   * Runs a function in a cancel scope, stores its result, and returns a copy of that. A finished step never runs again. An
   * unfinished one can, so give its `id` to the outside world as an idempotency key. Its `currentSignal()` also aborts when it has
   * succeeded, so that nothing outlives it.
   *
   * The copy has the result's data and the values of its getters, up to three getters deep. It lacks methods, promises,
   * streams, iterators, fields that are not enumerable, and a client's internals. Using one throws `InvalidArgument`, which
   * names the step. So does passing on a copy that lacks data, because that looked like a client or was too large. Of an
   * object with a `toJSON`, only its JSON goes on to a caller or `flow.show`. An error's `toJSON` hides fields wherever a page
   * may get it. A receiver gets an `InvalidArgument` in place of a stream, a promise or headers. A child or a restart gets an
   * object's fields, and refuses one that stands for a text or a number: give it `String(amount)` for a Decimal. A call in a
   * later step refuses the copy of an instance with methods, as it does the instance.
   *
   * Steps that overlap run together, up to 100 at a time, and none settles until all have ended. They then settle in the order
   * of their ends. Outside a `Promise.race` or `Promise.any`, a failure settles together with the steps that ended after it, and
   * it cancels none. The run becomes `stuck` if a branch loses such a race only because its next step had to wait, or if nothing
   * awaits a failure.
   *
   * Its calls to entities commit once if each attempt passes the same arguments or the same `id`. That holds for as long as
   * the step can run again. It holds for 24 hours for an entity in another store, and for the nested calls of a call that has
   * failed. During an outage of the store its calls wait, unless they have `timeoutMs`, `signal` or `fresh`.
   *
   * @throws the error of its last attempt, with its class if `registerError` knows that
   * @throws LimitExceeded if the result's data has over 1,000,000 bytes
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
  sleep(name: string, when: Milliseconds | PointInTime): Promise<void>
  /**
   * Waits like `sleep` for the next signal of this name, and returns its value. Signals that came earlier are kept in order.
   *
   * @throws DeadlineExceeded after `timeoutMs` or at `until`. A signal that comes later is kept for the next `receive`.
   */
  receive<Value = unknown>(name: unknown extends Signals ? string : never, options?: ReceiveOptions): Promise<Value>
  /**
   * With a list, it returns the oldest signal that has one of these names.
   *
   * @example
   * ```ts
   * const { name, value } = await flow.receive(['approve', 'reject'], { timeoutMs: 86_400_000 })
   * ```
   */
  receive<Name extends keyof Signals & string>(
    names: readonly Name[],
    options?: ReceiveOptions,
  ): Promise<{ [One in Name]: { name: One; value: SignalValue<Signals, One> } }[Name]>
  /** With the option `signals`, the value has its schema's type. */
  receive<Name extends keyof Signals & string>(
    name: Name,
    options?: ReceiveOptions,
  ): Promise<SignalValue<Signals, Name>>
  /**
   * Runs one child, and returns its result. It is a nursery with that child, so it cannot overlap another operation.
   *
   * @throws the child's error
   * @example
   * ```ts
   * const url = await flow.call('publish', publish, draft)
   * ```
   */
  call<Args extends unknown[], Result>(
    name: string,
    workflow: Workflow<Args, Result>,
    ...args: NoInfer<Args>
  ): Promise<Result>
  /**
   * Runs a block that starts children, and waits for all of them. Returns their results by name. The first failure of the
   * block or a child cancels the rest. A child whose result is no `Result` does not compile. With `settle`, a child's
   * failure cancels nobody, and each child has `{ value }` or `{ error }`.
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
    body: (nursery: FlowNursery<Result, ChildOutcome<Result>>) => unknown,
    options: FlowNurseryOptions & { readonly settle: true },
  ): Promise<Record<string, ChildOutcome<Result>>>
  /** Without `settle`, it returns the results themselves, and the first failure cancels the rest. */
  nursery<Result = unknown>(
    name: string,
    body: (nursery: FlowNursery<Result>) => unknown,
    options?: FlowNurseryOptions,
  ): Promise<Record<string, Result>>
  /**
   * Runs clean-up, whose operations ignore the cancels of the run and of the nurseries around it. It first waits until
   * the other branches have no further step. Inside a branch of a `Promise.all` that is still open, it waits only for
   * their next wave.
   *
   * With a library such as p-map, it may begin earlier. That can happen if the library's branches have shields of their
   * own, or if you call the library inside another branch.
   */
  shield<Result>(body: () => Result): Promise<Awaited<Result>>
  /**
   * Sets the run's `shown`, which callers read, watch and query. It commits with the next operation, or within about a second
   * while a step runs. A step may call it too. It stays after the run's end, unless it has over 1 MB together with the result.
   *
   * @throws LimitExceeded if the value has over 250,000 bytes
   * @example
   * ```ts
   * flow.show({ phase: 'approval', draft })
   * ```
   */
  show(value: unknown): void
  /**
   * Returns a time that every replay repeats, in milliseconds since 1970: when the last operation ended, or the run began.
   *
   * After the last operation that a retry has kept, it is the time of that retry. But if the failed step may have passed the
   * old time to an entity, that stays until the step has ended, so that the call commits once. A value that was read before a group
   * of steps stays too, if any of those has finished. The log warns of both.
   *
   * @example
   * ```ts
   * const until = new Date(flow.now() + 86_400_000)
   * ```
   */
  now(): number
  /**
   * Return this to call the function again, with these arguments and an empty journal. The run keeps its key, parent, tenant
   * and unread signals, and `result()` goes on waiting. Steps get new ids, and `shown` is cleared unless it was just set. A
   * cancel carries over, and ends the run at its second restart. Only operations in `flow.shield` may still follow, as in a `finally`.
   *
   * @throws LimitExceeded if the arguments have over 1,000,000 bytes
   * @example
   * ```ts
   * return flow.restart(round + 1)
   * ```
   */
  restart(...args: unknown[]): Promise<never>
}

/** Options for `flow.receive`. The earlier of the two limits applies. */
export interface ReceiveOptions {
  /** Milliseconds, up to 100 years. Default: no limit. */
  readonly timeoutMs?: Milliseconds | undefined
  /** When the wait ends. Default: no limit. */
  readonly until?: PointInTime | undefined
}

/** How a child has ended. One that its nursery has cancelled has `Cancelled` as its error. */
export type ChildOutcome<Result = unknown> = { readonly value: Result } | { readonly error: unknown }

/** What a step's function gets. */
export interface FlowStep {
  /** The same in each attempt of this step, and different for every other step and run. Up to 64 letters, digits, `-` and `_`. */
  readonly id: string
  /** From 1. It also counts attempts that a crash, a stop or an outage may have interrupted. */
  readonly attempt: number
  /** Shows a value, such as a token, to those who `follow` the run. Nothing is stored. */
  readonly emit: (value: unknown) => void
  /**
   * Runs a function, and stores its result of up to 1 MB in your transaction. If an earlier attempt has committed one, it
   * returns that and runs nothing. So the function's writes in that transaction happen once. If it throws, they are rolled back.
   *
   * A step has one such result. It may repeat the same call after a rollback. Any other second call fails the attempt, also if
   * that error is caught. While another attempt's transaction is open, the call waits for it.
   *
   * @throws the errors of the option `transaction` of a run's `with`, before the function runs
   * @example
   * ```ts
   * await flow.step('save', ({ once }) => db.transaction((tx) => once(tx, () => tx.insert(pages).values(page))))
   * ```
   */
  readonly once: <Result>(transaction: SqlTransaction, fn: () => Result) => Promise<Awaited<Result>>
}

/** How a step is retried. */
export interface StepRetry {
  /** The number of attempts, the first included. An error and a timeout each use one, but a crash and an outage of the store do not. Default: 3. */
  readonly attempts?: number | undefined
  /** Milliseconds for each attempt, up to 24 hours. Default: 1 hour. */
  readonly timeoutMs?: Milliseconds | undefined
  /**
   * Milliseconds until the next attempt, or a synchronous function that chooses them from the error and the number of
   * failures. `undefined` keeps the default, and `false` gives up at once. Default: 1 s, doubled each time up to 1 hour, and
   * made up to 50% shorter or longer at random unless the clock is fake.
   */
  readonly delayMs?: Milliseconds | ((error: any, attempt: number) => Milliseconds | false | undefined) | undefined
}

/** Starts runs that cannot outlive their `flow.nursery`. */
export interface FlowNursery<Result = unknown, Outcome = { readonly value: Result }> {
  /**
   * Starts a child, which is a run of its own. It waits only while `atOnce` children are open. Some actor must serve the
   * child's workflow from the same store.
   *
   * A child's key is its parent's key with a suffix, as in `17/order::ship#1/p7`.
   *
   * @param name unique in this nursery, of 1 to 200 bytes
   * @throws InvalidArgument if the name is taken. That fails the nursery too.
   */
  start<Args extends unknown[]>(name: string, workflow: Workflow<Args, Result>, ...args: NoInfer<Args>): Promise<void>
  /**
   * Waits for the next child to end, and returns its `name` with its `value`, or under `settle` with its `error`. Returns
   * undefined when it has given all that were started, and after `cancel()`.
   *
   * @example
   * ```ts
   * for (let child; (child = await nursery.next()); ) flow.show({ last: child.name })
   * ```
   */
  next(): Promise<({ readonly name: string } & Outcome) | undefined>
  /** Cancels the children that are still open. The block goes on, and the nursery returns the results of the others. */
  cancel(): void
}

/** Options for `flow.nursery`. */
export interface FlowNurseryOptions {
  /** The most children that are open at a time. Default: no limit. */
  readonly atOnce?: number | undefined
  /** Milliseconds after which the block and its children are cancelled, up to 100 years. Default: no limit. */
  readonly timeoutMs?: Milliseconds | undefined
  /** Makes it a race. The first child that succeeds cancels the others, and only its result is returned, except under `settle`. Default: false. */
  readonly first?: boolean | undefined
  /** Lets the others go on after a child's failure. A timeout and an error of the block still throw. Default: false. */
  readonly settle?: boolean | undefined
}

// oxlint-enable typescript/no-explicit-any
