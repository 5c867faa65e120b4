import { types } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type Checked, type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { copyValue } from '../../rpc/codec/codec.ts'
import {
  type AnyFunction,
  type ExposedFunction,
  exposedFunction,
  type ExposedModule,
} from '../../rpc/functions/exposed.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'

/** Default `setupTimeoutMs`. @limit Option */
// Loading a model can take minutes.
const SETUP_TIMEOUT_MS = 600_000

// As for `AnyFunction`, only `any[]` accepts the parameters of every function.
// oxlint-disable-next-line typescript/no-explicit-any
export type AnyArguments = any[]

/**
 * What an actor does before it takes calls. `Args` are the parameters of its set-up function.
 *
 * While a set-up runs, services, pools and broadcasts to a group do not see the actor. A direct call waits for it, so a
 * set-up must not wait for another actor that calls it back. Pings and inspection work. The arguments cannot be streams
 * or portals, and other actors can also call the function later.
 *
 * If the start or the nursery is cancelled, the function is cancelled, and has the grace period to clean up. A drain
 * does not wait for it: a first start then fails with `BootFailed`, and a restart is tried again without counting as a
 * failure.
 *
 * Under a supervisor, a set-up that fails in a restart counts towards `maxRestarts`. Make `withinMs` several times as
 * long as the set-up. Otherwise a set-up that takes long to fail never reaches the limit, and is retried for ever.
 *
 * With `on`, a first start that fails in its set-up is not tried again on another host.
 */
export interface SetupOptions<Args extends unknown[] = AnyArguments> {
  /**
   * An exposed function of `modules` that runs first in the actor, and again after each restart. To pass arguments,
   * give `[fn, ...args]`; each run gets a copy of their present values. Default: none.
   *
   * When it has returned, the actor joins its `groups` and the start resolves. Until then lookups by name find the
   * actor, but calls to it wait. If it throws, the actor is stopped, and the start fails with `BootFailed`, whose `cause`
   * is the error.
   *
   * Its result is ignored. What it opens stays open, and its `currentSignal()` aborts when the actor stops.
   *
   * @example
   * ```ts
   * await nursery.startActor('model', { modules: [model], groups: ['models'], setup: [load, 'large.bin'] })
   * ```
   */
  readonly setup?: (() => unknown) | readonly [fn: (...args: Args) => unknown, ...args: Args]
  /** Milliseconds that `setup` may take before the start fails, 1 to 2^31-1. Default 600,000. */
  readonly setupTimeoutMs?: Milliseconds
}

/** A checked set-up. */
export interface Setup {
  readonly functionId: string
  readonly args: readonly unknown[]
  readonly timeoutMs: number
  /** The actor boots without these groups, and joins them afterwards. */
  readonly groups: readonly string[]
  /** The id of a feature's built-in that is called instead of `setUp`, with the same arguments and result. */
  readonly builtin?: string
}

export const SETUP_OPTIONS: OptionTypes<SetupOptions> = {
  setup: (value, path) => {
    const [fn, ...args] = Array.isArray(value) ? (value as unknown[]) : [value]
    if (typeof fn !== 'function')
      throw new InvalidArgument(`${path} must be an exposed function, or [fn, ...args], got ${showGiven(value)}`)
    if (args.some(isStream))
      throw new InvalidArgument(
        `${path} cannot take a stream, because each restart needs its arguments again: pass a path or a value`,
      )
    // Restarts, and a pool's later workers, get the original values.
    return [fn as AnyFunction, ...copyValue(args, `${path} args`)]
  },
  setupTimeoutMs: option.milliseconds(1),
}

/**
 * @throws NotExposed if the function was not exposed
 * @throws InvalidArgument if it is a generator or not in `modules`
 */
export function readSetup(
  { setup, setupTimeoutMs }: Checked<SetupOptions>,
  modules: readonly (ExposedModule | string)[],
  groups: readonly string[] = [],
): Setup | undefined {
  if (setup === undefined) return undefined
  const [fn, ...args]: readonly [AnyFunction, ...unknown[]] = typeof setup === 'function' ? [setup] : setup
  const exposed = exposedFunction(fn)
  // Only the hosting root knows what a module that is named by a string exposes.
  checkSetupFunction(
    exposed,
    modules.some((module) => typeof module === 'string' || module.namespace === exposed.namespace),
  )
  return {
    functionId: exposed.id,
    args,
    timeoutMs: setupTimeoutMs ?? SETUP_TIMEOUT_MS,
    groups,
  }
}

/** @throws InvalidArgument if the function cannot be an actor's set-up */
export function checkSetupFunction({ id, kind, call }: Omit<ExposedFunction, 'module'>, isServed: boolean): void {
  if (!isServed) throw notServed(id)
  if (kind === 'stream' || types.isGeneratorFunction(call))
    throw new InvalidArgument(
      `setup cannot be the generator ${id}: give a function that returns when the actor is ready`,
    )
}

export function notServed(functionId: string): InvalidArgument {
  return new InvalidArgument(`setup is ${functionId}, which the actor does not serve: add its module to 'modules'`)
}
