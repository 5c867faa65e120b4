import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { transferable } from '../codec/transferable.ts'
import type { ExposedFunction } from '../functions/exposed.ts'
import type { InterceptedCall, Interceptor } from '../functions/intercept.ts'
import { runInterceptors } from '../functions/run-interceptors.ts'
import { isStream } from '../streams/stream-sources.ts'
import { undeclaredStreamError } from './replies.ts'
import { Task } from './task.ts'

type Around = (perform: () => unknown) => Promise<unknown>

/** Wraps a function in `serve` interceptors. Call the result in the scope of its task. */
export function interceptServed(
  interceptors: readonly Interceptor[],
  exposed: ExposedFunction,
  served: Pick<InterceptedCall, 'functionId' | 'kind' | 'peer'>,
): ExposedFunction {
  const call = (...args: unknown[]): unknown => {
    const task = currentScope() as Task
    const meta = Object.fromEntries(task.meta ?? [])
    const around: Around = (perform) =>
      runInterceptors(
        interceptors,
        { ...served, args: args.slice(served.kind === 'context' ? 1 : 0), meta },
        async () => {
          // The caller may have given up while an interceptor waited.
          currentScope().throwIfCancelled()
          const result = await perform()
          // The reply is encoded only after the interceptors, which must see that it will fail.
          if (isStream(result)) throw undeclaredStreamError(served.functionId)
          transferable(result, `the result of ${served.functionId}`)
          return result
        },
        (error) => isCancellationError(error, task.reason),
      )
    const start = (): unknown => exposed.call(...args)
    return served.kind === 'stream' ? streamInside(around, start as () => AsyncIterable<unknown>) : around(start)
  }
  return { ...exposed, call }
}

/** Yields a stream's items, while the interceptors wait for its end. */
async function* streamInside(around: Around, start: () => AsyncIterable<unknown>): AsyncGenerator<unknown> {
  const entered = Promise.withResolvers<AsyncIterable<unknown>>()
  const ended = Promise.withResolvers<void>()
  // Under `invoke`, an outer task sends the items.
  const scopes = currentScope().lineage()
  const sender = scopes.findLast((scope) => scope instanceof Task)!
  const outcome = around(() => {
    sender.intercepted = { scope: currentScope() }
    entered.resolve(bindToContext(start()))
    return ended.promise
  })
  outcome.catch(entered.reject)
  const items = await entered.promise
  try {
    yield* items
    ended.resolve()
  } catch (error) {
    ended.reject(error)
  } finally {
    // This settles it only if the generator was closed at a `yield`.
    const reason = currentScope().reason ?? sender.intercepted!.failure
    if (reason === undefined) ended.resolve()
    else ended.reject(reason)
    await outcome
  }
}

/** A generator runs in the context of the code that calls `next()`. This keeps it in the current context and scope. */
function bindToContext(items: AsyncIterable<unknown>): AsyncIterable<unknown> {
  const context = new SavedContext()
  const scope = currentScope()
  const iterator = items[Symbol.asyncIterator]()
  const leave = (): Promise<IteratorResult<unknown>> => context.run(() => iterator.return!())
  const next = async (): Promise<IteratorResult<unknown>> => {
    if (!scope.cancelled) return await context.run(() => iterator.next())
    await leave()
    throw scope.reason
  }
  return { [Symbol.asyncIterator]: () => ({ next, return: leave }) }
}
