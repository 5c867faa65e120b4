import type { ConnectionGater, MultiaddrConnection } from '@libp2p/interface'
import { LoopTimer } from '../../scopes/loop-timer.ts'
import type { InboundFilter } from '../handoff/handoff-listener.ts'

/** For an inbound handshake, not counting time in which this event loop is blocked. @limit Connections */
export const HANDSHAKE_TIMEOUT_MS = 10_000
/** Milliseconds of real time, blocked time included, that one attempt at a handshake with a busy actor may take. */
export const MAX_HANDSHAKE_MS = 3_600_000

/**
 * Gater hooks that time inbound handshakes in place of libp2p's real-time limit. A handshake takes several turns of the
 * event loop, so under that limit an actor that runs one long job each turn could accept no connection.
 */
export function timeInboundHandshakes(filter?: InboundFilter): ConnectionGater {
  const timers = new WeakMap<MultiaddrConnection, LoopTimer>()
  return {
    denyInboundConnection: (connection) => {
      const abort = (): void => connection.abort(new Error(`no handshake within ${HANDSHAKE_TIMEOUT_MS} ms`))
      const timer = new LoopTimer(HANDSHAKE_TIMEOUT_MS, abort).unref()
      timers.set(connection, timer)
      connection.addEventListener('close', () => timer.stop(), { once: true })
      return filter?.(connection, () => timer.stop()) ?? false
    },
    denyInboundUpgradedConnection: (_peer, connection) => {
      timers.get(connection)?.stop()
      return false
    },
  }
}
