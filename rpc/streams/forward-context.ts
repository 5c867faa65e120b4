import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Context, ContextStream } from './context.ts'

export interface ForwardedContext extends AsyncDisposable {
  readonly started: unknown
  stream(): ContextStream<unknown, unknown>
  result(): Promise<unknown>
}

/**
 * Copies messages both ways between a served context and an opened one, and returns the result of that one.
 *
 * @param outward wraps the messages of the opened context
 */
export async function forwardContext(
  served: Context,
  remote: ForwardedContext,
  outward = (messages: AsyncIterable<unknown>): AsyncIterable<unknown> => messages,
): Promise<unknown> {
  const inward = new CancelScope(currentScope())
  try {
    served.started(remote.started)
    // If either side stops early, the call's outcome says why.
    inward.run(copy, served.stream(), remote.stream()).catch(() => {})
    await copy(outward(remote.stream()), served.stream())
    return await remote.result()
  } finally {
    inward.cancel('the context has ended')
    inward.close()
    await remote[Symbol.asyncDispose]()
  }
}

async function copy(from: AsyncIterable<unknown>, to: ContextStream<unknown, unknown>): Promise<void> {
  for await (const message of from) await to.send(message)
  to.end()
}
