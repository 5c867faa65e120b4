import { ActorDied, Cancelled, ProtocolError } from '../../node/errors/errors.ts'
import type { RunningCall } from '../streams/argument-pumps.ts'
import { atCallSite } from '../codec/call-site.ts'
import type { Target } from './target.ts'
import { channelStream, type ContextStream, endedBeforeStart } from '../streams/context.ts'
import { cutError, StreamCut } from '../streams/stream-cut.ts'
import { awaitOutcome } from './pending-call.ts'
import { type CallOpener, openCall, type OpenedCall } from './open-call.ts'
import type { ExplainingScope } from './remote-stream.ts'

/**
 * The caller's side of a context.
 *
 * Disposing it cancels the remote function and waits a bounded time for it to end. Disposal throws the function's error
 * unless `result()` or the stream has already thrown it.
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
  /** The function's value or error, the same each time. */
  result(): Promise<Result>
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
  scope: ExplainingScope,
): Promise<OpenedContext> {
  const started = Promise.withResolvers<unknown>()
  // Awaited later, or never if the call fails to start.
  started.promise.catch(() => {})
  const over = Promise.withResolvers<void>()
  const cut = new Cancelled('the caller', 'the context was cut')
  let running: RunningCall | undefined
  let cause: Error | undefined
  const { call, channel } = await openCall(caller, target, functionId, args, 'context', scope, {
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
      channel.end()
      // STARTED and the outcome use different streams. Only the end of the data stream proves that STARTED was not
      // sent.
      await over.promise
      started.reject(cause === undefined ? endedBeforeStart(functionId) : cutError(target, cause))
    },
    async (error: Error) => {
      // Deliver earlier items before the function's error. Do not wait after a cancel or a death.
      if (!scope.cancelled && !(error instanceof ActorDied || error instanceof Cancelled)) await over.promise
      started.reject(error)
      channel.abort(error)
    },
  )
  let reported: unknown
  const reportResult = async (): Promise<unknown> => {
    try {
      return await result
    } catch (error) {
      reported = error
      throw error
    }
  }
  /** The outcome of the call, when there is one, explains a broken stream better than the stream can. */
  const explain = async (error: unknown): Promise<unknown> => {
    if (error instanceof ProtocolError) await reportResult()
    reported = error
    return error instanceof StreamCut ? cutError(target, error) : error
  }
  const value = await started.promise
  const context: RemoteContext = {
    started: value,
    stream: () => channelStream(channel, explain),
    result: async () => {
      try {
        return await reportResult()
      } catch (error) {
        throw atCallSite(error)
      }
    },
    async [Symbol.asyncDispose]() {
      const left = new Cancelled('the caller', 'it left the context')
      call.cancel(left)
      try {
        await result
      } catch (error) {
        // A cancelled scope reports its own cancel.
        if (error !== left && error !== reported && !scope.cancelled) throw atCallSite(error)
      } finally {
        channel.close()
      }
    },
  }
  const settled = (): void => {}
  return { context, ended: result.then(settled, settled), opened: { call, channel } }
}
