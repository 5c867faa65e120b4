import { inspect } from 'node:util'
import { noteBlockEnd } from './block-ends.ts'
import { CancelScope, currentScope } from './cancel-scope.ts'
import { isCancellationError, noteInterrupted, noteShielded } from './cancellation-errors.ts'
import { now, startTimer, stopTimer } from './clock.ts'
import { DeadlineExceeded, InvalidArgument } from '../errors/errors.ts'
import { trackTask } from './open-tasks.ts'
import { beginWait, endWait } from './waits.ts'
import { HoldableTimer } from './holds.ts'
import { type Milliseconds, toMs } from './times.ts'

/** The longest delay that Node's timers support: about 24.8 days. */
export const MAX_TIMEOUT_MS = 2 ** 31 - 1

/** The outcome of a scope: the body's `value`, or `cancelled: true` if the scope's own cancellation ended the body. */
export type ScopeResult<T> = { cancelled: false; value: T } | { cancelled: true; value: undefined }

/** The handle that {@link cancelScope} passes to its body. */
export type CancelScopeHandle = Pick<CancelScope, 'cancel' | 'cancelled' | 'signal'>

/**
 * Runs a function in a new scope, with a handle that cancels it.
 *
 * Cancellation is cooperative, so this always waits for the body to end. greenroom's sleeps, calls, streams and waits
 * are cancel points. Pass `currentSignal()` to other libraries.
 *
 * Scopes nest, and the earliest deadline applies. A call takes the remaining time with it to the called actor. The
 * scope that was cancelled absorbs its `Cancelled`, and all inner scopes see that same object. Each scope is one
 * object, and leaves no listener behind.
 *
 * When the body ends without a cancel, the scope's deadline is gone. Its open calls and streams, and any server or timer
 * that it has begun, go on under the nearest open block, and are cancelled with that. Its signal never aborts.
 *
 * - An error counts as the cancel if the `Cancelled` is its first `cause`. So does an `AbortError` or an `ERR_CANCELED`
 *   without a cause, once the cancel has aborted a signal, unless it comes out of a `shield`.
 * - A function that swallows `Cancelled` and returns counts as successful. Its scope or call returns the value.
 * - A loop that swallows every cancellation never ends. It does not starve other tasks, because a cancel point rejects
 *   only after a turn of the event loop.
 * - If a body or a task still runs 3 s after its nursery or `run()` was cancelled, one warning names it. With a longer
 *   `graceMs`, the warning comes after that time. The nursery, `run()` and `leave()` keep waiting.
 *
 * @throws the body's error, unless it is this scope's own cancellation
 * @example
 * ```ts
 * const { cancelled } = await cancelScope(async (scope) => {
 *   setTimeout(() => scope.cancel('enough'), 100)
 *   await sleep(10_000)
 * })
 * ```
 */
export async function cancelScope<T>(body: (scope: CancelScopeHandle) => T | Promise<T>): Promise<ScopeResult<T>> {
  checkBody('cancelScope', body)
  const scope = new CancelScope(currentScope())
  let thrown: unknown
  try {
    return { cancelled: false, value: await scope.run(async () => await body(scope)) }
  } catch (error) {
    thrown = error
    if (isCancellationError(error, scope.ownReason)) return { cancelled: true, value: undefined }
    throw error
  } finally {
    scope.end()
    noteBlockEnd(scope, thrown)
  }
}

/**
 * Runs a function and returns `{ cancelled: true }` if it runs out of time. It first cancels the function and waits for
 * it to end.
 *
 * @param timeout milliseconds, 0 to 2^31-1; an earlier deadline of an enclosing scope still applies
 * @throws the body's error, unless it is this scope's own cancellation
 * @example
 * ```ts
 * const { cancelled, value } = await moveOnAfter(1_000, () => portal.run(slow))
 * ```
 */
export async function moveOnAfter<T>(timeout: Milliseconds, body: () => T | Promise<T>): Promise<ScopeResult<T>> {
  const ms = readMs('moveOnAfter', timeout)
  checkBody('moveOnAfter', body)
  return await withDeadline(ms, body)
}

/**
 * Runs a function and throws if it runs out of time. It first cancels the function and waits for it to end.
 *
 * @param timeout milliseconds, 0 to 2^31-1; an earlier deadline of an enclosing scope still applies
 * @throws DeadlineExceeded on timeout, unless the body still returns a value. An error that the body throws after the
 *   timeout, for example in `finally`, becomes the `cause`.
 * @throws the body's error, if it fails before the timeout
 * @example
 * ```ts
 * const portal = await failAfter(5_000, () => waitForActor('gretchen'))
 * ```
 */
export async function failAfter<T>(timeout: Milliseconds, body: () => T | Promise<T>): Promise<T> {
  const ms = readMs('failAfter', timeout)
  checkBody('failAfter', body)
  const outer = currentScope()
  const { value } = await withDeadline(ms, async () => {
    const scope = currentScope()
    try {
      return await body()
    } catch (error) {
      const reason = scope.ownReason
      // An outer scope must receive its own cancellation unwrapped.
      if (reason === undefined || isCancellationError(error, outer.reason)) throw error
      throw new DeadlineExceeded(ms, reason.during, error === reason ? undefined : { cause: error })
    }
  })
  return value as T
}

/**
 * Protects a function from outer cancellation for a limited time, so that clean-up can finish.
 *
 * If the enclosing scope is cancelled, the body is cancelled only once that time has passed.
 *
 * A shield also protects the nurseries and actors that its body starts. The protection ends with the body, so await
 * what it begins.
 *
 * @param timeout milliseconds, 0 to 2^31-1, counted from the start of the body
 * @example
 * ```ts
 * try {
 *   await sleep(60_000)
 * } finally {
 *   await shield(500, () => portal.run(goodbye))
 * }
 * ```
 */
export async function shield<T>(timeout: Milliseconds, body: () => T | Promise<T>): Promise<T> {
  const ms = readMs('shield', timeout)
  checkBody('shield', body)
  const outer = currentScope()
  const scope = CancelScope.beside(outer)
  scope.work = outer.work
  let unlink: (() => void) | undefined
  const timer = new HoldableTimer(scope, ms, () => {
    unlink = outer.onCancel((reason) => scope.cancel(reason))
  })
  return await trackTask(scope, 'a shield', async () => {
    try {
      return await scope.run(async () => await body())
    } catch (error) {
      if (!scope.cancelled) noteShielded(error)
      throw error
    } finally {
      stopTimer(timer)
      unlink?.()
      scope.end()
    }
  })
}

/**
 * Waits for a number of milliseconds, or for a `Temporal.Duration`. A cancel point.
 *
 * @param delay milliseconds, 0 to 2^31-1, or `Infinity` to wait for a cancel
 * @throws Cancelled as soon as the current scope is cancelled
 * @example
 * ```ts
 * await sleep(10)
 * ```
 */
export async function sleep(delay: Milliseconds): Promise<void> {
  const isEndless = delay === Infinity
  const ms = isEndless ? Infinity : readMs('sleep', delay)
  const scope = currentScope()
  if (scope.cancelled) await scope.checkpoint()
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  // Like any other sleep, an endless one keeps the process alive. No fake clock may skip to its end.
  const timer = isEndless ? setInterval(() => {}, MAX_TIMEOUT_MS) : startTimer(ms, resolve)
  const unlink = scope.onCancel(reject)
  const wait = beginWait(isEndless ? 'sleeping until it is cancelled' : `sleeping for ${ms} ms`)
  try {
    await promise
  } catch (error) {
    noteInterrupted(error, wait.what)
    throw error
  } finally {
    endWait(wait)
    stopTimer(timer)
    unlink()
  }
}

async function withDeadline<T>(ms: number, body: () => T | Promise<T>): Promise<ScopeResult<T>> {
  return await cancelScope(async () => {
    const scope = currentScope()
    scope.deadline = now() + ms
    const timer = new HoldableTimer(scope, ms, () => scope.cancel(`its ${ms} ms were over`))
    try {
      return await body()
    } finally {
      stopTimer(timer)
    }
  })
}

function readMs(verb: string, given: Milliseconds): number {
  const ms = toMs(given, verb)
  if (typeof ms === 'number' && ms >= 0 && ms <= MAX_TIMEOUT_MS) return ms
  throw new InvalidArgument(`${verb} takes milliseconds from 0 to ${MAX_TIMEOUT_MS}, got ${inspect(ms)}`)
}

/** @throws InvalidArgument naming the function `verb`, when its body is not a function */
export function checkBody(verb: string, body: unknown): void {
  if (typeof body !== 'function')
    throw new InvalidArgument(`${verb} takes a function as its body, got ${inspect(body)}`)
}
