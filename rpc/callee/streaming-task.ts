import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { setStreamed } from '../tracing/call-span.ts'
import type { Channel } from '../streams/channel.ts'
import { calleeContext } from '../streams/context.ts'
import type { ExposedFunction } from '../functions/exposed.ts'
import type { ReadyRequest } from '../streams/large-values.ts'
import { type CallRequest, PART_DATA } from '../wire/protocol.ts'
import type { StreamArrivals } from '../streams/stream-arrivals.ts'
import { endlessCalls, type Task } from './task.ts'

/**
 * Runs a stream or context call.
 *
 * @param admit looks up the function, and throws if it may not be called
 */
export async function performStreaming(
  request: ReadyRequest,
  admit: (request: CallRequest) => ExposedFunction,
  arrivals: StreamArrivals,
  peer: string,
  scope: Task,
): Promise<unknown> {
  endlessCalls.add(scope)
  // Claim the stream before anything can fail, because the caller reads the outcome only after the stream ends.
  const channel = await arrivals.expect(peer, request.id, PART_DATA, scope)
  channel.chargeTo(scope.heap)
  channel.of = { functionId: request.functionId, peer, role: 'callee' }
  try {
    const exposed = admit(request)
    const value =
      request.kind === 'stream'
        ? await produce(exposed, request.args, channel, scope)
        : await scope.serve(async () => await exposed.call(calleeContext(channel), ...request.args))
    channel.end()
    return value
  } catch (error) {
    // A stream's consumer checks the outcome after END. A context's readers do not, so END must flag the failure.
    channel.end(request.kind === 'context')
    throw error
  } finally {
    // The task ends now, and a later cut must not cancel it.
    channel.onCut = undefined
    if (scope.span !== undefined) setStreamed(scope.span, channel)
  }
}

/** Ends the data stream of a call that fails before it has its arguments. The caller waits for that end. */
export async function refuseStreaming(
  { id, kind }: CallRequest,
  arrivals: StreamArrivals,
  peer: string,
  task: Task,
): Promise<void> {
  if (kind !== 'stream' && kind !== 'context') return
  const channel = await arrivals.expect(peer, id, PART_DATA, task).catch(() => undefined)
  channel?.end(kind === 'context')
}

/**
 * Sends a generator's items. A generator runs in the scope of the code that calls `next()`, so the loop runs in the
 * call's scope. Entering it once is cheaper than once per item.
 */
async function produce(
  exposed: ExposedFunction,
  args: readonly unknown[],
  channel: Channel,
  scope: Task,
): Promise<void> {
  await scope.serve(async () => {
    const iterator = (exposed.call(...args) as AsyncIterable<unknown>)[Symbol.asyncIterator]()
    try {
      for (;;) {
        const { done, value } = await iterator.next()
        if (done) return
        scope.throwIfCancelled()
        const waiting = channel.send(value)
        if (waiting === undefined) continue
        await (scope.intercepted === undefined ? waiting : untilCancelled(scope.intercepted.scope, waiting))
      }
    } catch (error) {
      if (scope.intercepted !== undefined) scope.intercepted.failure = error
      throw error
    } finally {
      await iterator.return?.()
    }
  })
}
