import { describeError, GreenroomError } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import type { GuestInvitation } from '../rpc/guest/guest-invitation.ts'
import { isRefusal } from '../rpc/guest/guest-protocol.ts'
import { Connection } from './connection.ts'

/** One attempt to connect. @limit Pages */
const PAGE_DIAL_MS = 20_000
/** Milliseconds by which each address starts after the previous one (RFC 8305). */
const STAGGER_MS = 250

/**
 * Races a gateway's URLs, and returns the first connection.
 *
 * @throws GreenroomError `INVITATION_REFUSED`, `GATEWAY_BUSY` or `GATEWAY_UNREACHABLE`
 */
export async function dial(
  urls: readonly string[],
  invitation: GuestInvitation,
  name: string,
  parent: CancelScope,
): Promise<Connection> {
  const scope = new CancelScope(parent)
  const timer = setTimeout(() => scope.cancel(), PAGE_DIAL_MS)
  const attempts = urls.map(async (url, index) => {
    try {
      if (index > 0) await scope.run(sleep, index * STAGGER_MS)
      const connection = await Connection.open(url, invitation, name, scope)
      if (scope.cancelled) connection.close('the connection is not needed')
      if (!connection.isOpen) throw new Error('the connection was lost')
      scope.cancel()
      return connection
    } catch (error) {
      if (scope.cancelled) throw new Error(`no answer within ${PAGE_DIAL_MS} ms`)
      if (isRefusal(error)) scope.cancel()
      throw error
    }
  })
  try {
    return await Promise.any(attempts)
  } catch (cause) {
    const errors: unknown[] = (cause as AggregateError).errors
    const tried = urls.map((url, index) => `${url} (${describeError(errors[index])})`).join(', ')
    const message =
      `cannot reach the gateway of mesh '${invitation.mesh}' at ${tried}: ` +
      'check that it runs there, and use wss on an HTTPS page'
    throw errors.find(isRefusal) ?? new GreenroomError('GATEWAY_UNREACHABLE', message, { cause })
  } finally {
    clearTimeout(timer)
    scope.close()
  }
}
