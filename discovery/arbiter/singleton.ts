import { pause } from '../../node/async/wait-at-most.ts'
import { FencedOut } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { cancelScope, checkBody } from '../../node/scopes/timeouts.ts'
import { Task } from '../../rpc/callee/task.ts'
import { coreLimits } from '../core/registry/limits.ts'
import { memberDiscovery } from '../shell/discovery.ts'
import { acquire, type Claim } from './claim.ts'
import type { FencingToken } from './fencing-token.ts'
import { watchReplicas } from './watch-replicas.ts'

/** Options for `singleton`. */
export interface SingletonOptions {
  /**
   * How many actors call this singleton, 1 to 100. The work then runs only while more than half of them can talk, so
   * not even a second arbiter, as after a wrong reset, can make it run twice. Default: none, and the arbiter decides.
   *
   * Give all callers the same number, and endless work: a caller that has returned no longer counts. A new caller counts
   * only after 6 s in profile `loopback`, 12 s in `lan` and 40 s in `wan`. A caller that lacks a majority warns and waits.
   *
   * The promise holds while no more than this many callers live, and while the work stops within a second of its cancel.
   * Before a caller is replaced by one with a shorter profile, leave a pause of 40 s.
   */
  readonly replicas?: number
}

const SINGLETON_OPTIONS: OptionTypes<SingletonOptions> = { replicas: option.integer(1, coreLimits.replicas) }

/** One run of a singleton's work. */
export interface SingletonRun {
  /** Send this with every write to an external resource, which should reject lower tokens. */
  readonly token: FencingToken
  /** Aborts when the work must stop: with {@link FencedOut} if the name is lost, with `Cancelled` on a cancel. */
  readonly signal: AbortSignal
  /** Call this before each side effect. @throws FencedOut when this actor no longer holds the name */
  check(): void
}

/**
 * Runs a function in one actor of the mesh at a time. Call it in every actor, root or child, that may take over the
 * work. A cancel point.
 *
 * The work runs while its actor holds the {@link claim} of that name, and the other callers wait. If the claim is lost,
 * the work is cancelled before the name is granted again. Once it has ended, its caller waits for the name again. When
 * the work returns or throws, or its caller is cancelled, the caller that has waited longest runs it next. Work that
 * throws is first ended as in {@link Claim.run}.
 *
 * A drain does not wait for the work: it runs until its actor stops. A draining actor never begins the work. Its call
 * waits until it is cancelled, so use {@link claim} for work that a drain needs.
 *
 * Work can overrun its lease if it ignores cancellation or its process is frozen. Send `token` with every external
 * write, and have the resource reject lower tokens. While the mesh has no arbiter, the callers warn and wait.
 *
 * @param name 1 to 256 bytes; it counts as one of this actor's claims
 * @returns the function's result, if this actor still holds the name then
 * @throws the error of the function
 * @throws Cancelled if the current scope is cancelled
 * @throws LimitExceeded above the limits of `claim`
 * @throws GreenroomError `NO_ACTOR` if this process is not an actor
 * @example
 * ```ts
 * async function work({ token, signal }: SingletonRun): Promise<void> {
 *   while (!signal.aborted) await cleanUp(token)
 * }
 * await singleton('clean-up', work)
 * ```
 */
export async function singleton<T>(
  name: string,
  work: (run: SingletonRun) => T | Promise<T>,
  options: SingletonOptions = {},
): Promise<T> {
  checkBody('singleton', work)
  const { replicas } = readOptions('singleton', options, SINGLETON_OPTIONS)
  for (const scope of currentScope().lineage()) if (scope instanceof Task) scope.isEndless = true
  const unwatch = replicas === undefined ? undefined : watchReplicas(memberDiscovery(), name, replicas)
  try {
    for (;;) {
      const held = await awaitNameUnlessDraining(name, replicas)
      try {
        const { cancelled, value } = await cancelScope(async (scope) => {
          const unlink = onAbort([memberDiscovery().finishing.signal], () => scope.cancel('its actor is ending'))
          return await held.run(() => runWork(held, work)).finally(unlink)
        })
        if (!cancelled) return value as T
      } catch (error) {
        // Any other error than the loss of the name is the work's own.
        if (!isCancellationError(error, held.signal.reason)) throw error
      } finally {
        await held.release()
      }
    }
  } finally {
    unwatch?.()
  }
}

/** A draining actor has left its groups and stops soon, so it leaves the name to the others. */
async function awaitNameUnlessDraining(name: string, replicas: number | undefined): Promise<Claim> {
  const { draining, life } = memberDiscovery()
  if (!draining.signal.aborted) {
    const { value: held } = await cancelScope(async (scope) => {
      // With `replicas`, its place in the line is also a vote that the holder may need.
      const unlink = onAbort(replicas === undefined ? [draining.signal] : [], () => scope.cancel('its actor drains'))
      return await awaitName(name, replicas).finally(unlink)
    })
    if (!draining.signal.aborted) return held!
    await held?.release()
  }
  // Only a cancel ends this wait.
  for (;;) await pause(Infinity, { scopes: [currentScope(), life] })
}

/** A candidate that has got no majority goes to the end of the line. */
async function awaitName(name: string, replicas: number | undefined): Promise<Claim> {
  for (;;) {
    try {
      return await acquire(name, { replicas })
    } catch (error) {
      if (replicas === undefined || !(error instanceof FencedOut)) throw error
    }
  }
}

async function runWork<T>(held: Claim, work: (run: SingletonRun) => T | Promise<T>): Promise<T> {
  const scope = currentScope()
  const signal = AbortSignal.any([held.signal, scope.signal])
  const result = await work({ token: held.token, signal, check: () => held.check() })
  // Work that returns because its signal has aborted is not finished.
  scope.throwIfCancelled()
  return result
}
