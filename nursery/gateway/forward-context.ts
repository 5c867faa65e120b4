import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { OPEN_CONTEXT, type Portal } from '../../rpc/caller/portal.ts'
import type { Context, ContextStream } from '../../rpc/streams/context.ts'

/** Opens a context in an actor, copies messages both ways, and returns its result. */
export async function forwardContext(
  guest: Context,
  portal: Portal,
  functionId: string,
  args: unknown[],
): Promise<unknown> {
  const remote = await portal[OPEN_CONTEXT](functionId, args)
  const inward = new CancelScope(currentScope())
  try {
    guest.started(remote.started)
    // If either side stops early, the call's outcome says why.
    inward.run(copy, guest.stream(), remote.stream()).catch(() => {})
    await copy(remote.stream(), guest.stream())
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
