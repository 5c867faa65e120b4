import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type Checked, type OptionType, type OptionTypes } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import type { MetaEntries } from '../wire/call-meta.ts'

/** Options for `portal.with`. */
export interface CallOptions {
  /**
   * Aborting the signal cancels the calls, which reject with its reason. The signals of earlier `with` calls still
   * apply. Default: none.
   */
  readonly signal?: AbortSignal
  /**
   * Milliseconds until each call, or whole stream, rejects with DeadlineExceeded. Default: no timeout.
   *
   * It is a deadline in real time, which the called actor enforces too. It includes any time in which the caller's
   * event loop is blocked. The wait for the function's clean-up, up to `graceMs`, comes on top of it.
   */
  readonly timeoutMs?: Milliseconds
  /**
   * Declares that the functions are safe to run more than once. A call that loses its connection is then attempted up
   * to 3 times in total, within its scope and timeout. Default: none. Without it, a call is never sent twice. Not
   * allowed for streams, contexts or streaming arguments.
   */
  readonly retry?: 'idempotent'
  /**
   * Milliseconds that a cancel, a `break` or a disposal waits for the function's clean-up, 0 to 2^31-1 or `Infinity`.
   * After that the caller goes on, with a warning unless this is 0, and logs an error that comes later. Default: 1,000,
   * or in a cancelled nursery as long as that waits for its actors.
   */
  readonly graceMs?: Milliseconds
}

const milliseconds = option.milliseconds(0)

export const graceType: OptionType<number> = (value, path) =>
  value === Infinity ? MAX_TIMEOUT_MS : milliseconds(value, path)

export const CALL_OPTIONS: OptionTypes<CallOptions> = {
  signal: option.signal,
  timeoutMs: milliseconds,
  retry: option.oneOf(['idempotent']),
  graceMs: graceType,
}

/** Options that were given in several steps. Only the command sets `meta`. */
export type Layered<Options> = Omit<Checked<Options>, 'signal'> & {
  readonly signals: readonly AbortSignal[]
  readonly meta?: MetaEntries
}

export const NO_OPTIONS: Layered<object> = { signals: [] }

/**
 * Lays checked options over earlier ones. A signal applies beside the earlier signals; any other option replaces its own.
 * An explicit `undefined` removes an option, and all signals too, so that a clean-up can call without them.
 */
export function layerOptions<Options extends Checked<CallOptions>>(
  earlier: Layered<Partial<NoInfer<Options>>>,
  options: Options,
): Layered<Options> {
  if (!('signal' in options)) return { ...earlier, ...options } as Layered<Options>
  const { signal, ...others } = options
  let { signals } = earlier
  if (signal === undefined) signals = []
  else if (!signals.includes(signal)) signals = [...signals, signal]
  return { ...earlier, ...others, signals } as Layered<Options>
}

/** Whether a call with these options needs more than its scope. */
export function hasLimits({ signals, timeoutMs, graceMs }: Layered<CallOptions>): boolean {
  return signals.length > 0 || timeoutMs !== undefined || graceMs !== undefined
}

/** @throws InvalidArgument if the options of a portal or service retry `what`, which cannot be sent twice */
export function assertNoRetry({ retry }: Pick<CallOptions, 'retry'>, what: string, owner = 'portal'): void {
  if (retry !== undefined) throw new InvalidArgument(`${what} cannot be retried: use a ${owner} without retry for it`)
}

/** Options for draining an actor from outside. */
export interface DrainOptions {
  /**
   * Why, in up to 1,000 characters. It is recorded in the mesh events and reported to code that depends on the actor.
   * Default: none.
   */
  readonly reason?: string
  /** Milliseconds that calls in flight may take, 0 to 2^31-1. Default: the actor's own `drainMs`, or else 30,000. */
  readonly drainMs?: Milliseconds
}

export const DRAIN_OPTIONS: OptionTypes<DrainOptions> = { reason: option.string(), drainMs: option.milliseconds(0) }

/** The result of a drain. */
export interface DrainOutcome {
  /** False if the time ran out, here or in a descendant, or the actor was cancelled first. Calls may then be cut off. */
  readonly complete: boolean
}
