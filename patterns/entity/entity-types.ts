import type { ExposedModule } from '../../rpc/functions/exposed.ts'

/** A function of an entity. It may run twice, but commits once. */
// oxlint-disable-next-line typescript/no-explicit-any
export type EntityFunction<State, Args extends unknown[] = any[], Result = unknown> = (
  self: Self<State>,
  ...args: Args
) => Result

/** What a function sees of its entity. All its changes commit together when it returns, and none if it throws. */
export interface Self<State> {
  readonly key: string
  /** A fresh copy for each call. Change it or replace it. It holds whatever a call can send, up to 1 MiB. */
  state: State
  /** The same in each run of one call or timer, and the caller's `id` if it gave one. Use it as an idempotency key. */
  readonly callId: string
  /**
   * Has a function of another entity, or of this one, called after this call has committed. It takes effect exactly once,
   * usually within a second. Sends have no order, and their results are dropped.
   *
   * @throws GreenroomError `STORE_MISMATCH` if the target's kind is served from another store
   */
  send<Other, Args extends unknown[]>(to: Entity<Other>, fn: EntityFunction<Other, Args>, ...args: NoInfer<Args>): void
  /**
   * Has a function of this entity called later, exactly once. If it throws, it is tried again after 1 s to 1 h.
   *
   * @param name up to 256 bytes; it replaces this entity's timer of that name
   * @param ms milliseconds from now, up to 100 years. A negative number means at once.
   */
  setTimer<Args extends unknown[]>(
    name: string,
    ms: number,
    fn: EntityFunction<State, Args>,
    ...args: NoInfer<Args>
  ): void
  /** Removes a timer, if it is set. */
  clearTimer(name: string): void
  /** Removes the entity's timers and resets `state` to the initial one, which takes no room. Sends to it remain. */
  delete(): void
}

/** Options for `entity`. */
export interface EntityOptions<State> {
  /** Returns the state of a key that has none stored. Required. */
  readonly initial: () => State
  /**
   * `migrations[n]` turns a state of version n into version n + 1 when it is loaded. Only ever append to the list.
   * Default: none.
   */
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly migrations?: readonly ((old: any) => unknown)[]
}

/** Options for an entity's `with`. */
export interface EntityCallOptions {
  /** Milliseconds for each call with its repeats, up to 24 hours. Default 30,000, and no limit for `watch`. */
  readonly timeoutMs?: number
  /** @deprecated Use {@link timeoutMs}. */
  readonly timeout?: number
  /** Aborting the signal cancels calls and watches, which reject with its reason. Default: none. */
  readonly signal?: AbortSignal
  /**
   * Makes a call idempotent for 24 hours: another with the same key, function and id returns the first result. Up to 256
   * bytes. Default: none.
   */
  readonly id?: string
}

/** Options for `list`. */
export interface EntityListOptions {
  /** Only keys that begin with this. Default: all. */
  readonly prefix?: string
  /** Only keys that come after this one. Default: from the first. */
  readonly after?: string
}

/** The handle of one key. It holds nothing open. */
export interface Entity<State> {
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
    fn: EntityFunction<State, Args, Result>,
    ...args: NoInfer<Args>
  ): Promise<Awaited<Result>>
  /**
   * Returns the committed state, without waiting for a running call. Unlike a nested `run`, it is fresh in each attempt of
   * a timer.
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
   * Yields the state, and then committed states as it changes. A slow reader skips to the newest. It continues at another
   * member when its own drains or dies.
   */
  watch(): AsyncGenerator<State, void>
  /** Returns a handle with these options in place of its own. A signal applies beside those that this handle has. */
  with(options: EntityCallOptions): Entity<State>
}

/** The result of `entity`. An actor that has it among its `modules` serves the kind. */
export interface EntityKind<State> extends ExposedModule {
  /**
   * Returns the handle of a key, without a call. Every key exists, with the initial state.
   *
   * @param key any text of up to 1,024 bytes
   */
  get(key: string): Entity<State>
  /** Yields the stored entities in the order of their keys' UTF-8 bytes. It reads page by page, so it is no snapshot. */
  list(options?: EntityListOptions): AsyncGenerator<{ key: string; state: State }, void>
}
