// What a page does if its gateway, or the replicas of a kind, run an older release.
import type { CallOrder } from '../durable/kind/protocol.ts'
import { ActorDied, InvalidArgument, NotExposed, RemoteActorError } from '../node/errors/errors.ts'
import type { CallScope } from '../rpc/caller/call-scope.ts'
import type { EntityAttempts } from './entity-attempts.ts'
import type { KeyWatch } from './key-watch.ts'
import type { WebPortal } from './types.ts'

/**
 * Sends a call through a gateway that keeps no order, and so gets one call to a key at a time. Returns null while an
 * earlier call is unanswered.
 *
 * @param call gets an id that is the same for all attempts
 */
export async function sendAlone(
  [token, after]: CallOrder,
  call: (token: string) => Promise<unknown>,
): Promise<{ value: unknown } | null> {
  return after === null ? { value: await call(token) } : null
}

/** Follows a key on a stream of its own, where watches cannot be shared. */
export async function followAtMembers(attempts: EntityAttempts, watch: KeyWatch, scope: CallScope): Promise<void> {
  const functionId = `${watch.kind}#${watch.name}`
  await attempts.atMembers(functionId, scope, async (member, onProgress) => {
    try {
      for await (const value of member.stream(functionId, watch.key)) {
        onProgress()
        watch.onValue(value)
      }
    } finally {
      watch.onInterrupted?.()
    }
    throw new ActorDied({ name: member.name, id: '' }, 'it is draining')
  })
}

/**
 * Returns the error to throw for a query that has failed. A release before 0.5.0 finds fault with every query, so a valid
 * one tells its error from that of a malformed query.
 */
export async function explainQueryError(
  error: unknown,
  { name }: WebPortal,
  functionId: string,
  query: (request: object) => Promise<unknown>,
): Promise<unknown> {
  const isTooOld = isInvalid(error) && (await query({ limit: 0 }).then(() => false, isInvalid))
  if (!isTooOld) return error
  return new NotExposed(functionId, `${name} cannot run queries, because its release is before 0.5.0: upgrade it`)
}

function isInvalid(error: unknown): boolean {
  return error instanceof RemoteActorError && error.cause instanceof InvalidArgument
}
