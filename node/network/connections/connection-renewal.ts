import type { Connection, Libp2p } from '@libp2p/interface'
import { areaLog } from '../../actor/log.ts'
import { describeError } from '../../errors/errors.ts'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { socketOf } from '../libp2p-internals/connection-fields.ts'
import type { NetworkOptions } from '../network-options.ts'

/** In one direction, before a new connection replaces the old. @limit Other */
// Noise ends a connection after 2^32 frames, and hides its count. A frame has at least 30 bytes, so this leaves about
// half of them for the streams that are still open.
export const RENEW_AFTER_BYTES = 2 ** 36
/** The side that accepted a connection may be unable to dial, so it waits a little longer for the other. */
const ACCEPTED_FACTOR = 1.25
const CHECK_MS = 30_000

export type RenewalOptions = Pick<NetworkOptions, 'renewAfterBytes' | 'connectionCheckMs'>

/** Calls `replace` for each connection that has carried too much, at every check until it has closed. */
export function renewConnections(
  node: Libp2p,
  replace: (connection: Connection) => Promise<void>,
  { renewAfterBytes = RENEW_AFTER_BYTES, connectionCheckMs = CHECK_MS }: RenewalOptions,
): void {
  const replacing = new WeakSet<Connection>()
  const renew = async (connection: Connection): Promise<void> => {
    replacing.add(connection)
    await replace(connection).catch((error: unknown) =>
      areaLog('node').debug(
        `could not renew the connection to ${connection.remoteAddr.toString()}: ${describeError(error)}`,
      ),
    )
    replacing.delete(connection)
  }
  const check = (): void => {
    for (const connection of node.getConnections()) {
      const { bytesRead = 0, bytesWritten = 0 } = socketOf(connection) ?? {}
      const limit = renewAfterBytes * (connection.direction === 'inbound' ? ACCEPTED_FACTOR : 1)
      if (Math.max(bytesRead, bytesWritten) >= limit && !replacing.has(connection)) void renew(connection)
    }
  }
  const timer = outsideScopes(() => setInterval(check, connectionCheckMs).unref())
  node.addEventListener('stop', () => clearInterval(timer), { once: true })
}
