// The public types of greenroom/web. They must compile in a project without Node's types.
/// <reference lib="esnext.disposable" preserve="true" />
import type { AnySignals, SignalArguments, TypedKind, TypedWorkflow } from '../durable/kind/page-types.ts'
import type { EntityFilter, EntityQuery, FoundEntity } from '../durable/kind/query-types.ts'
import type { Emitted, RunState } from '../durable/kind/run-state.ts'
import type { ActorRef } from '../node/errors/errors.ts'
import type { Milliseconds } from '../node/scopes/times.ts'
import type { CallOptions } from '../rpc/caller/call-options.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import type { ContextFunction, RunResult } from '../rpc/caller/call-types.ts'
import type { RemoteContext } from '../rpc/caller/remote-context.ts'
import type { RemoteStream } from '../rpc/caller/remote-stream.ts'
import type { AnyFunction } from '../rpc/functions/exposed.ts'
import type { FunctionDescription } from '../rpc/wire/protocol.ts'
import type { TopicSubscribeOptions } from '../patterns/topic/subscription.ts'

/** An exposed function as a page knows it. `named` makes one. */
export interface Named<F> {
  readonly id: string
  readonly kind: 'value' | 'stream'
  /** Only carries the type; never set. */
  readonly type?: F
}

/**
 * A URL, which may be relative to the page, or a function that returns one. The function is called at each connect and
 * reconnect, so each can bring a fresh token. If it throws, a reconnecting page tries again.
 *
 * @example
 * ```ts
 * declare function freshToken(): Promise<string>
 *
 * await joinMesh({ url: async () => `/mesh?token=${await freshToken()}` })
 * ```
 */
export type WebUrl = string | URL | (() => string | URL | Promise<string | URL>)

/** Options for `joinMesh` in a page. */
export interface WebJoinOptions {
  /** The page's name in the gateway's log and history. Default: `page`. */
  readonly name?: string
  /** The URL of the service or gateway. Default: the invitation's WebSocket addresses. */
  readonly url?: WebUrl
  /** Milliseconds that a call waits for a reconnect before it rejects with `ActorDied`. Default: 30,000. */
  readonly offlineWaitMs?: Milliseconds
  /** Aborting it ends the attempt to join, or later closes the mesh. Default: none. */
  readonly signal?: AbortSignal
}

/**
 * The state of a page's connection.
 *
 * - `connected`: calls are sent at once.
 * - `reconnecting`: the connection was lost, and new calls wait for the next one.
 * - `closed`: the page has left, or its login or invitation has ended. This is final.
 */
export type WebStatus = 'connected' | 'reconnecting' | 'closed'

/** `error` says why the page is not connected, unless it left by itself. */
export type WebStatusListener = (status: WebStatus, error: Error | undefined) => void

/**
 * A page's connection to a mesh, as a user or a guest. Disposing it is the same as `close()`.
 *
 * `joinMesh` tries to connect only once. When the connection is lost later, calls of exposed functions, streams and
 * contexts are cancelled in the actor and reject with `ActorDied`, unless they have `retry`. New calls wait in order
 * for the reconnect. Subscriptions continue, without the messages in between.
 *
 * The pauses between attempts grow. The page tries at once when the browser comes online, or when the tab is shown
 * again. After a change of network, the old connection only falls silent. If a request has no answer for 3 s, the page
 * therefore dials again, and keeps whichever connection answers first. A page that only watches notices within 17 s, or
 * sooner if the browser reports the change. A hidden tab takes longer.
 *
 * A page differs from Node in these ways:
 *
 * - A page cannot serve functions or start actors, and has no services or broadcasts. It saves nothing in the browser.
 * - It has no cancel scopes, because browsers cannot carry one across an `await`. To cancel a call, give it a signal or
 *   a timeout. Closing the tab cancels all of the page's calls in the actors that run them.
 * - It sends the same values. In addition, a proxy of an object or array, such as Vue's reactive state, is sent as its
 *   data. To upload a file, pass `file.stream()` as an argument.
 * - Give `registerError` an id, in the page and in Node, because bundlers rename classes.
 * - TypeScript needs `skipLibCheck`. A content security policy must allow the service or gateway in `connect-src`, and
 *   does not need `unsafe-eval`.
 */
export interface WebMesh extends Disposable {
  /** The name of the mesh. */
  readonly name: string
  /** The user whom the service has authenticated. Undefined with an invitation. */
  readonly user: string | undefined
  /** The rights of the login or invitation, such as `call shop#price`. A user's may change at a reconnect. */
  readonly can: readonly string[]
  /** When the session or invitation expires, in milliseconds since the epoch, or Infinity. */
  readonly expires: number
  readonly status: WebStatus
  /** Calls back after each change of `status`. Returns a function that unsubscribes. */
  onStatus(this: void, listener: WebStatusListener): () => void
  /**
   * Returns a portal without contacting the actor.
   *
   * @param actor one of {@link actors}, or a name. Each call goes to the oldest actor of that name, so the portal
   *   outlives restarts.
   */
  portal(actor: string | ActorRef): WebPortal
  /** The actors that this page may see. */
  actors(): Promise<ActorRef[]>
  /**
   * Returns a handle to a topic.
   *
   * @throws InvalidArgument unless the name has 1 to 256 bytes
   */
  topic<T = unknown>(name: string): WebTopic<T>
  /**
   * Returns the handle of an entity's key, without a call. Give it the type of the kind, from `import type`. It then knows the
   * kind's functions and its `view`. Or give it the type of the state alone, and call functions by `named`.
   *
   * @throws InvalidArgument if the kind is invalid, or the key is not a string
   * @example
   * ```ts
   * const cart = mesh.entity<typeof Shop.carts>('cart', 'ada')
   * await cart.run('add', 'tea')
   * for await (const state of cart.watch()) console.log(state)
   * ```
   */
  entity<Kind extends TypedKind = never>(
    kind: NoInfer<Kind>['~kind']['name'],
    key: string,
  ): WebEntity<Kind['~kind']['view'], Kind['~kind']['functions']>
  entity<Kind extends TypedKind = never>(kind: AnyNameFor<Kind>, key: string): WrongName
  entity<State = unknown>(kind: string, key: string): WebEntity<State>
  /**
   * Returns the handle of a kind of entity, for queries. They need the right `call KIND#$list`.
   *
   * @throws InvalidArgument if the kind is invalid
   * @example
   * ```ts
   * const bookings = mesh.entities<Shop.Booking>('booking')
   * for await (const { key, state } of bookings.list({ where: { status: 'unpaid' }, limit: 50 })) console.log(key, state)
   * ```
   */
  entities<Kind extends TypedKind = never>(kind: NoInfer<Kind>['~kind']['name']): WebEntities<Kind['~kind']['view']>
  entities<Kind extends TypedKind = never>(kind: AnyNameFor<Kind>): WrongName
  entities<State = unknown>(kind: string): WebEntities<State>
  /**
   * Returns the handle of a workflow's run, without a call. Give it the type of the workflow, or those of its arguments and
   * result. To list runs, give the workflow's name to {@link entities}.
   *
   * @throws InvalidArgument if the name is invalid, or the key is not a string
   * @example
   * ```ts
   * const run = mesh.workflow<[question: string], string>('agent', 'ada/17')
   * await run.start('Where is my parcel?')
   * for await (const { value } of run.follow()) console.log(value)
   * ```
   */
  workflow<Of extends TypedWorkflow = never>(
    name: NoInfer<Of>['~workflow']['name'],
    key: string,
  ): WebRun<Of['~workflow']['args'], Of['~workflow']['result'], Of['~workflow']['signals']>
  workflow<Args extends unknown[] = unknown[], Result = unknown>(name: string, key: string): WebRun<Args, Result>
  /** Leaves the mesh. Calls and streams reject with `Cancelled`, and subscriptions and watches end. */
  close(this: void): void
}

/** Without this step, a kind with a wrong name would pass for the type of a state. */
type AnyNameFor<Kind> = [Kind] extends [never] ? never : string
type WrongName = 'the first argument must be the name of this kind'

/** Calls one actor through the gateway. Disposing it cancels its calls and waits for them to end. */
export interface WebPortal extends AsyncDisposable {
  readonly name: string
  /**
   * Calls a function. Returns a promise, or a stream for an `async function*`.
   *
   * @throws NotGranted if the right is missing
   * @throws RemoteActorError if the function threw; `cause` is its error
   * @throws ActorDied if the actor or the connection was lost; see `mayHaveRun`
   * @throws GreenroomError `NO_SUCH_ACTOR`, or `LOGIN_REFUSED` or `INVITATION_REFUSED` once the status is `closed`
   */
  run<F extends AnyFunction>(fn: Named<F>, ...args: Parameters<F>): RunResult<F>
  /** Calls a function by `namespace#name`, untyped. */
  call(functionId: string, ...args: unknown[]): Promise<unknown>
  /** Like {@link call}, for an `async function*`. */
  stream(functionId: string, ...args: unknown[]): RemoteStream<unknown>
  /** Starts a function that takes a `Context`, and waits until it calls `started()`. */
  openContext<Send, Receive, Started, Args extends unknown[], R>(
    fn: Named<ContextFunction<Send, Receive, Started, Args, R>>,
    ...args: NoInfer<Args>
  ): Promise<RemoteContext<Receive, Send, Started, R>>
  /** Returns a portal that applies a signal, timeout or retry policy to each call. Earlier signals still apply. */
  with(options: CallOptions): WebPortal
  /** The actor's functions that this page may call. */
  describe(): Promise<FunctionDescription[]>
}

/** Options for an entity's `with` in a page. */
export interface WebEntityOptions {
  /** Aborting it cancels calls and watches, which reject with its reason. Default: none. */
  readonly signal?: AbortSignal
  /** Milliseconds for each call with its repeats, or for a whole watch. Default 30,000, and no limit for `watch`. */
  readonly timeoutMs?: Milliseconds
  /**
   * For 24 hours, another call with the same key, function and id returns the first result. Up to 256 bytes. Default: a
   * new one for each call.
   *
   * A user's ids are their own: the same id from another user counts as a different call.
   */
  readonly id?: string
}

/**
 * One key of an entity, as a page sees it. It holds nothing open.
 *
 * After a failure:
 *
 * - If the connection is lost, the replica drains or dies, or the database is down, a call is repeated until its
 *   `timeoutMs`. A watch waits for as long as it takes, and continues with the current state, which may be the same
 *   again.
 * - If the replica is frozen, both move to another within about 6 s.
 * - If no actor serves the kind, both fail with `NO_MEMBER` after 10 s. If the store has a lasting fault, such as a
 *   wrong password, both throw `RemoteActorError`. A watch that has already begun keeps waiting instead, and a call
 *   that may already have run is repeated until its timeout.
 */
export interface WebEntity<State, Functions = unknown> {
  readonly kind: string
  readonly key: string
  /**
   * Calls a function as one transaction. A page's calls to one key commit in the order in which they were made. If the
   * connection or the replica is lost, a call is repeated and commits once. After a timeout or a cancel it has committed once
   * or not at all; give an `id` to repeat it safely. When it resolves, the page's watches of the key show its change.
   *
   * Each single attempt has 30 s, even if `timeoutMs` is longer. Prefer a watch to polling with `run`: each call from a
   * page has an id, so the store keeps its result for 24 hours, even if the call changes nothing.
   *
   * @throws NotGranted if the right is missing, or the entity's `allow` refuses
   * @throws RemoteActorError if the function threw or the store failed; `cause` is the error
   * @throws DeadlineExceeded after `timeoutMs`
   * @throws LimitExceeded if 10,000 calls of this page are unanswered
   * @throws GreenroomError `NO_MEMBER`, or `LOGIN_REFUSED` or `INVITATION_REFUSED` once the status is `closed`
   */
  run<Args extends unknown[], Result>(
    fn: Named<(self: never, ...args: Args) => Result>,
    ...args: NoInfer<Args>
  ): Promise<Awaited<Result>>
  // The compiler explains a mistake by the last overload.
  run<Name extends keyof Functions & string>(
    name: Name,
    ...args: Functions[Name] extends (self: never, ...args: infer Args) => unknown ? Args : never
  ): Promise<Functions[Name] extends (...args: never) => infer Result ? Awaited<Result> : never>
  /** Returns the committed state, without waiting for a running call. It needs `call KIND#$read`, and throws as {@link run} does. */
  read(): Promise<State>
  /**
   * Yields the state, and then committed states as it changes. A slow reader skips to the newest. After a reconnect or
   * a change of replica, it continues with the current state. Reads reject with the errors of {@link run}.
   */
  watch(): Subscription<State>
  /**
   * Yields the sorted names of the users who watch this key, and again when they change. It needs
   * `call KIND#$presence`, and treats slow readers, reconnects and errors as {@link watch} does.
   *
   * @example
   * ```ts
   * for await (const users of mesh.entity('room', 'lobby').presence()) console.log(users)
   * ```
   */
  presence(): Subscription<string[]>
  /**
   * Returns the watch as a store, for React, Svelte or Vue. All handles of a key return the same one, so a component may call
   * this at each render. The options of `with` do not apply to it.
   *
   * @example
   * ```ts
   * const { subscribe, getSnapshot } = mesh.entity<typeof Shop.carts>('cart', 'ada').store()
   * const unsubscribe = subscribe(() => console.log(getSnapshot().state))
   * ```
   */
  store(): WebStore<State>
  /** Like {@link store}, for {@link presence}. */
  presenceStore(): WebStore<string[]>
  /**
   * Returns a new handle with these options. Signals from earlier `with` calls still apply, and any other option
   * replaces its earlier value.
   */
  with(options: WebEntityOptions): WebEntity<State, Functions>
}

/**
 * What a store has now.
 *
 * - `loading`: the first state has not come yet.
 * - `live`: it follows each change.
 * - `stale`: it has the last known state, and is reconnecting, has no subscriber, or its mesh was closed.
 * - `failed`: the watch was refused or has failed for good. The next subscriber tries again.
 */
export type WebSnapshot<State> =
  | { readonly status: 'loading'; readonly state: undefined; readonly error: undefined }
  | { readonly status: 'live' | 'stale'; readonly state: State; readonly error: undefined }
  | { readonly status: 'failed'; readonly state: undefined; readonly error: Error }

/** A watch for `useSyncExternalStore`, Svelte's `$store` or a Vue ref. It is open while it has a subscriber, and a second longer. */
export interface WebStore<State> {
  /** Calls back at once, and after each change. Returns a function that unsubscribes. */
  readonly subscribe: (listener: (snapshot: WebSnapshot<State>) => void) => () => void
  /** Returns the same object until something changes. */
  readonly getSnapshot: () => WebSnapshot<State>
}

/** A kind of entity, as a page sees it. A user gets only the keys that `allow` admits, with their views. */
export interface WebEntities<State> {
  readonly kind: string
  /**
   * Yields the stored entities that match. After a lost connection it continues where it was.
   *
   * @throws NotGranted if the right is missing, or the kind has no `allow`
   * @throws RemoteActorError if the query is invalid, or the store or its fields have failed; `cause` is the error
   * @throws DeadlineExceeded after `timeoutMs`
   */
  list(query?: EntityQuery): AsyncGenerator<FoundEntity<State>, void>
  /** Returns the number of stored entities that {@link list} would yield, and throws like it. */
  count(filter?: EntityFilter): Promise<number>
  /** Returns a new handle with a signal, or with a timeout for each count and each 250 entities. Default: 40,000 ms. */
  with(options: Omit<WebEntityOptions, 'id'>): WebEntities<State>
}

/**
 * One run of a workflow, as a page sees it. Its methods work like those in Node, go on after a reconnect, and throw like a
 * {@link WebEntity}'s. Each needs its right, such as `call NAME#start` or `call NAME#$follow`.
 */
export interface WebRun<Args extends unknown[], Result, Signals = AnySignals> {
  readonly workflow: string
  readonly key: string
  /** Returns false and changes nothing if the key was started before. */
  start(...args: Args): Promise<boolean>
  /** Returns false if the run has ended. */
  signal<Name extends keyof Signals & string>(name: Name, ...value: SignalArguments<Signals[Name]>): Promise<boolean>
  /** Returns false if the run is not open. */
  cancel(): Promise<boolean>
  /** Waits for the run's end with a watch, and returns its result or throws its error. */
  result(): Promise<Result>
  read(): Promise<RunState<Result>>
  /** Yields the state, and again when it changes, until the run has ended. */
  watch(): AsyncGenerator<RunState<Result>, void>
  /** Returns the run's state as a store, like an entity's. It stays open after the run's end. */
  store(): WebStore<RunState<Result>>
  /** Yields what the run's steps emit, from the start of the current attempt, until the run has ended. */
  follow(): AsyncGenerator<Emitted, void>
  /** Returns a new handle whose calls and streams a signal can cancel. */
  with(options: Pick<WebEntityOptions, 'signal'>): WebRun<Args, Result, Signals>
}

/** Options for subscribing in a page. */
export interface WebSubscribeOptions extends TopicSubscribeOptions {
  /** Aborting it ends the subscription, whose reads reject with the signal's reason. Default: none. */
  readonly signal?: AbortSignal
  /**
   * Called when the subscription works again after a reconnect. An unknown number of messages was missed. Default:
   * that is a loss like any other, so a read throws `Lagged`, or `onLag` is called with `Infinity`.
   */
  readonly onResubscribe?: () => void
}

/** A topic of the mesh. Each subscriber gets each message at most once, in order per publisher. */
export interface WebTopic<T> {
  readonly name: string
  /**
   * Sends a copy of a message, and resolves when the gateway has it. Messages that are not awaited travel in batches.
   *
   * @throws NotGranted if the right is missing
   * @throws LimitExceeded if the message has more than 1 MiB, or 64 MiB are unsent
   * @throws ActorDied if the connection was lost; the message is not sent again
   */
  publish(message: T): Promise<void>
  /**
   * Subscribes, and resolves once the mesh knows. After a reconnect, a read throws `Lagged`, unless you give `onLag` or
   * `onResubscribe`.
   *
   * @throws NotGranted if the right is missing
   */
  subscribe(options?: WebSubscribeOptions): Promise<Subscription<T>>
}
