import { ActorDied, Cancelled } from '../../node/errors/errors.ts'
import { dependOn } from '../../node/scopes/open-work.ts'
import type { RunningCall } from '../streams/argument-pumps.ts'
import type { Target } from './target.ts'
import { type ContextStream, endedBeforeStart } from '../streams/context.ts'
import { cutError } from '../streams/stream-cut.ts'
import { StreamUsage } from '../streams/stream-usage.ts'
import type { CallScope } from './call-scope.ts'
import { HeldContext, type StartedCall } from './held-context.ts'
import { awaitOutcome } from './pending-call.ts'
import { type CallOpener, openCall, type OpenedCall } from './open-call.ts'

/**
 * The caller's side of a context.
 *
 * Disposing it cancels the remote function and waits for it to end, for `graceMs` at most. Disposal throws the
 * function's error unless `run()`, `result()` or the stream has already thrown it. An error that none of these has
 * thrown within a second is logged.
 *
 * The nursery in which it was opened disposes of it, unless its body returns the context or somebody is waiting for it.
 */
export interface RemoteContext<
  Send = unknown,
  Receive = unknown,
  Started = unknown,
  Result = unknown,
> extends AsyncDisposable {
  /** The value that the function passed to `started()`. */
  readonly started: Started
  stream(): ContextStream<Send, Receive>
  /** The function's value or error, the same each time. A cancel point. Cancelling the wait leaves the context open. */
  result(): Promise<Result>
  /**
   * Runs a function that needs the context, in a scope that is cancelled when the remote function fails or its actor
   * dies, or when the body throws. If the remote function returns, the body goes on. A page has no scopes, so use the
   * body's `signal` there.
   *
   * @returns the body's value
   * @throws the remote function's error, or `ActorDied`, if that came before the body had ended
   * @throws the body's own error
   * @example
   * ```ts
   * await using seat = await portal.openContext(ticker, 3)
   * await seat.run(() => sleep(1_000))
   * ```
   */
  run<T>(body: (signal: AbortSignal) => T | Promise<T>): Promise<T>
}

/** A context and its underlying call. */
export interface OpenedContext {
  readonly context: RemoteContext
  /** Resolves when the function has ended. */
  readonly ended: Promise<void>
  readonly opened: OpenedCall
}

/** Starts a context function and waits until it calls `started()`. */
export async function openRemoteContext(
  caller: CallOpener,
  target: Target,
  functionId: string,
  args: readonly unknown[],
  scope: CallScope,
  open: typeof openCall = openCall,
): Promise<OpenedContext> {
  const holding = startContext(caller, target, functionId, args, scope, open).then(({ started, call }) => ({
    started,
    call,
    held: new HeldContext(call, usage),
  }))
  // A cancelled context may still open. If it does not, the error is that of `openContext`.
  const dispose = async (): Promise<void> => await (await holding.catch(() => undefined))?.held.dispose()
  // Its scope stands for the context, which does not exist yet.
  const usage: StreamUsage = new StreamUsage(scope, `the context of ${functionId} in ${target.name}`, scope, dispose)
  scope.opener.work?.add(usage)
  try {
    const { started, call, held } = await usage.during(holding)
    const settled = (): void => {}
    return {
      context: dependOn(viewOf(held, started), [scope]),
      ended: call.result.then(settled, settled),
      opened: call,
    }
  } catch (error) {
    usage.finish()
    throw error
  }
}

/** Its methods also work when they are taken off the object. */
function viewOf(held: HeldContext, started: unknown): RemoteContext {
  return {
    started,
    stream: () => held.stream(),
    result: async () => await held.result(),
    run: async (body) => await held.run(body),
    [Symbol.asyncDispose]: async () => await held.dispose(),
  }
}

async function startContext(
  caller: CallOpener,
  target: Target,
  functionId: string,
  args: readonly unknown[],
  scope: CallScope,
  open: typeof openCall,
): Promise<{ readonly started: unknown; readonly call: StartedCall }> {
  const started = Promise.withResolvers<unknown>()
  // Awaited later, or never if the call fails to start.
  started.promise.catch(() => {})
  const over = Promise.withResolvers<void>()
  const cut = new Cancelled('the caller', 'the context was cut')
  let running: RunningCall | undefined
  let cause: Error | undefined
  const { call, channel } = await open(caller, target, functionId, args, 'context', scope, {
    onStarted: (value) => started.resolve(value),
    onEnd: over.resolve,
    onClose: (error) => {
      cause = error
      if (error !== undefined) running?.cancel(cut, true)
      over.resolve()
    },
  })
  running = call
  if (cause !== undefined) call.cancel(cut, true)
  const result = awaitOutcome(call, scope).catch((error: unknown) => {
    throw error === cut ? cutError(target, cause) : scope.explain(error)
  })
  result.then(
    async () => {
      // The callee has stopped reading. Items that it sent remain readable.
      channel.stopSending()
      // STARTED and the outcome use different streams. Only the end of the data stream proves that STARTED was not
      // sent.
      await over.promise
      started.reject(cause === undefined ? endedBeforeStart(functionId) : cutError(target, cause))
    },
    async (error: Error) => {
      // Deliver earlier items before the function's error. Do not wait after a cancel or a death.
      if (!scope.cancelled && !(error instanceof ActorDied || error instanceof Cancelled)) {
        channel.stopSending()
        await over.promise
      }
      started.reject(error)
      channel.abort(error)
    },
  )
  const value = await started.promise
  return { started: value, call: { call, channel, target, scope, result } }
}
