import type { Connection, Libp2p } from '@libp2p/interface'
import { clearLeftoverTimers } from './libp2p-internals/leftover-timers.ts'

/** Milliseconds that a connection has for its last bytes when its actor ends. */
const CLOSE_TIMEOUT_MS = 100

/** Ends a node and its connections; leaves no timer behind. */
export async function stopNode(node: Libp2p): Promise<void> {
  clearLeftoverTimers(node)
  await Promise.all(node.getConnections().map(closeSoon))
  await node.stop()
}

/**
 * Flushes and closes; a peer that closes at the same moment, or does not read, must not hold up the end of this
 * actor.
 */
async function closeSoon(connection: Connection): Promise<void> {
  try {
    await connection.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
  } catch (error) {
    connection.abort(error as Error)
  }
}
