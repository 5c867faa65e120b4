import type { ConnectionGater, MultiaddrConnection } from '@libp2p/interface'
import { LoopTimer } from '../../scopes/loop-timer.ts'

/** The time for an inbound handshake. Time in which this event loop is blocked does not count. @limit Internal */
export const HANDSHAKE_TIMEOUT_MS = 10_000
/** Inbound handshakes at a time. One more connection is closed. @limit Internal */
export const MAX_INBOUND_HANDSHAKES = 4_096
/** Milliseconds of real time, blocked time included, that one attempt at a handshake with a busy actor may take. */
export const MAX_HANDSHAKE_MS = 3_600_000

/** Looks at an inbound connection before libp2p reads it. Resolves to true if it is no longer for this node. */
export type InboundFilter = (connection: MultiaddrConnection, stopHandshakeTimer: () => void) => Promise<boolean>

/**
 * Gater hooks that time inbound handshakes in place of libp2p's real-time limit. A handshake takes several turns of the
 * event loop, so under that limit an actor that runs one long job each turn could accept no connection.
 */
export function timeInboundHandshakes(filter?: InboundFilter): ConnectionGater {
  const timers = new Map<MultiaddrConnection, LoopTimer>()
  const finish = (connection: MultiaddrConnection): void => {
    timers.get(connection)?.stop()
    timers.delete(connection)
  }
  return {
    denyInboundConnection: (connection) => {
      // libp2p has the same limit, but does not check it on a node with `hasOwnLimit`.
      if (timers.size >= MAX_INBOUND_HANDSHAKES) return true
      const abort = (): void => {
        finish(connection)
        connection.abort(new Error(`no handshake within ${HANDSHAKE_TIMEOUT_MS} ms`))
      }
      timers.set(connection, new LoopTimer(HANDSHAKE_TIMEOUT_MS, abort).unref())
      connection.addEventListener('close', () => finish(connection), { once: true })
      return filter?.(connection, () => finish(connection)) ?? false
    },
    denyInboundUpgradedConnection: (_peer, connection) => {
      finish(connection)
      return false
    },
  }
}
