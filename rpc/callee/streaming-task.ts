import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { Channel } from '../streams/channel.ts'
import { calleeContext } from '../streams/context.ts'
import type { ExposedFunction } from '../functions/exposed.ts'
import type { ReadyRequest } from '../streams/large-values.ts'
import type { Task } from './task.ts'

/**
 * Runs a stream or context call. A generator runs in the scope of the code that calls `next()`, so its whole loop runs in
 * the call's scope. Entering that once is cheaper than once per item.
 */
export function performStreaming(
  exposed: ExposedFunction,
  { functionId, args }: ReadyRequest,
  channel: Channel,
  task: Task,
): Promise<unknown> {
  channel.chargeTo(task.heap)
  channel.of = { functionId, peer: task.peer, role: 'callee' }
  if (task.kind === 'stream')
    return task.serve(() => produce(exposed.call(...args) as AsyncIterable<unknown>, channel, task))
  return task.serve(async () => await exposed.call(calleeContext(channel), ...args))
}

async function produce(items: AsyncIterable<unknown>, channel: Channel, task: Task): Promise<void> {
  const iterator = items[Symbol.asyncIterator]()
  try {
    for (;;) {
      const { done, value } = await iterator.next()
      if (done) return
      task.throwIfCancelled()
      const waiting = channel.send(value)
      if (waiting === undefined) continue
      await (task.intercepted === undefined ? waiting : untilCancelled(task.intercepted.scope, waiting))
    }
  } catch (error) {
    if (task.intercepted !== undefined) task.intercepted.failure = error
    throw error
  } finally {
    await iterator.return?.()
  }
}
