import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { checkBody } from '../../node/scopes/timeouts.ts'
import { memberDiscovery } from '../shell/discovery.ts'
import { claim, type Claim } from './claim.ts'
import type { FencingToken } from './fencing-token.ts'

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
 * the work returns or throws, or its caller is cancelled, the caller that has waited longest runs it next. A drain does
 * not wait for the work: it runs until its actor stops.
 *
 * Work can overrun its lease if it ignores cancellation or its process is frozen. Send `token` with every external
 * write, and have the resource reject lower tokens. Without declared electors, each side of a partition runs the work.
 *
 * @param name 1 to 256 bytes; it counts as one of this actor's claims
 * @returns the function's result, if this actor still holds the name then
 * @throws the error of the function
 * @throws Cancelled if the current scope is cancelled
 * @throws LimitExceeded above the limits of `claim`
 * @throws GreenroomError `NO_ACTOR` if this process is not an actor
 * @example
 * ```ts
 * await singleton('clean-up', async ({ token, signal }) => {
 *   while (!signal.aborted) await cleanUp(token)
 * })
 * ```
 */
export async function singleton<T>(name: string, work: (run: SingletonRun) => T | Promise<T>): Promise<T> {
  checkBody('singleton', work)
  for (;;) {
    const held = await claim(name)
    try {
      warnIfPartitioned(name)
      return await held.run(() => runWork(held, work))
    } catch (error) {
      // Any other error than the loss of the name is the work's own.
      if (!isCancellationError(error, held.signal.reason)) throw error
    } finally {
      await held.release()
    }
  }
}

function warnIfPartitioned(name: string): void {
  const discovery = memberDiscovery()
  if (!discovery.state.provisional) return
  const risk = `the singleton '${name}' begins here while most roots are missing, and may run there too`
  warnRarely(discovery, 'discovery', `${risk}: to prevent that, declare electors with arbiter: { quorum }`)
}

async function runWork<T>(held: Claim, work: (run: SingletonRun) => T | Promise<T>): Promise<T> {
  const scope = currentScope()
  const signal = AbortSignal.any([held.signal, scope.signal])
  const result = await work({ token: held.token, signal, check: () => held.check() })
  // Work that returns because its signal has aborted is not finished.
  scope.throwIfCancelled()
  return result
}
