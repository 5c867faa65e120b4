import type { FencingToken } from '../../../discovery/arbiter/fencing-token.ts'
import type { Milliseconds } from '../../../node/scopes/times.ts'
import type { Nursery } from '../../../nursery/nursery.ts'
import type { CallOptions } from '../../../rpc/caller/call-options.ts'
import type { ArgumentSchemas, ExposedModule } from '../../../rpc/functions/exposed.ts'
import type { ServiceStream } from '../../service/service.ts'

/** A function of a sharded kind. It gets the key's state first. An `async function*` streams. */
// oxlint-disable-next-line typescript/no-explicit-any
export type KeyFunction<State, Args extends unknown[] = any[], Result = unknown> = (
  state: State,
  ...args: Args
) => Result

/** The third argument of `open`. */
export interface KeyContext {
  /**
   * Its tasks and actors end before the key opens elsewhere, and keep the key from idling. If one fails, that is logged
   * and the key closes. `nursery.cancel()` closes it too.
   */
  readonly nursery: Nursery
  /** Send this with every write to an external resource, which should reject lower tokens. Keys of one shard share it. */
  readonly token: FencingToken
  /**
   * When keys of this shard may last have lost state, in milliseconds since the epoch. Without `handed`, the key is then
   * new or lost. With it, the state may be out of date. It is also set after the last owner has crashed or stopped,
   * unless every process of the mesh has gone since.
   */
  readonly lostAt: number | undefined
}

/** Options for `sharded`. */
export interface ShardedOptions<State, Handed, Functions> {
  /**
   * Makes a key's state, before its first call and after each move. `handed` is what `close` last returned. Whatever it
   * begins is cancelled when the key closes. If it throws or takes over 30 s, the call fails, and the next call gets the same `handed`.
   * Required.
   */
  readonly open: (key: string, handed: Handed | undefined, context: KeyContext) => State | Promise<State>
  /**
   * Returns what the next `open` gets, which must be a value that a call could send. Only `undefined` forgets the key.
   * It runs after the key's calls and tasks have ended, also after a lost lease, so clear plain timers here. It cannot
   * call a key. If it throws or takes over 5 s, that is logged and the state is lost. Required.
   */
  readonly close: (state: State) => Handed | undefined | Promise<Handed | undefined>
  /**
   * Milliseconds without a call or a stream until a key closes, 1 to 2^31-1 or `Infinity`. Default: 120,000, and only
   * while its nursery has no task.
   */
  readonly idleMs?: Milliseconds
  /**
   * `migrations[n]` turns what the code with n migrations has handed over into what the next takes. Only append to the
   * list. Keys move to an owner with fewer only if no other is left, and then lose their state. Default: none.
   */
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly migrations?: readonly ((handed: any) => unknown)[]
  /** For each function's name, a schema for each argument after the state, as in `expose`. Default: no check. */
  readonly args?: { readonly [Name in keyof Functions]?: ArgumentSchemas<AfterState<Functions[Name]>> | undefined }
}

type AfterState<Fn> = Fn extends (state: never, ...args: infer Args) => unknown ? Args : never

/** The result of `sharded`. An actor that has it in `modules` owns a share of the keys. */
export interface Sharded<State> extends ExposedModule {
  /**
   * Returns the handle of a key. It opens nothing.
   *
   * @param key 1 to 1,024 bytes
   * @throws InvalidArgument for any other key
   */
  get(key: string): ShardedKey<State>
}

/** The return type of a key's `run`: a stream for an `async function*`, otherwise a promise of the value. */
export type KeyResult<Result> = [Result] extends [never]
  ? Promise<never>
  : [Result] extends [AsyncIterable<infer Item>]
    ? ServiceStream<Item>
    : Promise<Awaited<Result>>

/** Calls one key, at whichever actor owns it. */
export interface ShardedKey<State> {
  readonly key: string
  /**
   * Calls one of the kind's functions. Calls to a key run one at a time, also across `await`, in each caller's order.
   * Streams run beside them. A call waits up to 30 s while the key has no owner.
   *
   * @throws GreenroomError `KEY_MOVED` if the key closed under a stream, or under a call, which may then have run;
   *   `NO_MEMBER` if no owner took the call, which has not run; `CALL_CYCLE` if calls of keys wait for each other;
   *   `RELEASE_TOO_OLD` while the arbiter has an older greenroom
   * @throws RemoteActorError if the function or `open` threw; nothing is undone
   * @throws ActorDied if the owner was lost during the call, which may have run
   * @throws LimitExceeded if the owner has no room for another key
   */
  run<Args extends unknown[], Result>(fn: KeyFunction<State, Args, Result>, ...args: Args): KeyResult<Result>
  /**
   * Returns a handle with these options, as `portal.with` does. With `retry`, a call is also repeated after `KEY_MOVED`,
   * and a stream starts again at each new owner.
   *
   * @throws InvalidArgument if an option is invalid
   */
  with(options: CallOptions): ShardedKey<State>
}
