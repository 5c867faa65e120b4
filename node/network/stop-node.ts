import type { Connection, Libp2p } from '@libp2p/interface'
import { clearLeftoverTimers } from './libp2p-internals/leftover-timers.ts'

/** Milliseconds that a connection has to flush when its actor stops. */
const CLOSE_TIMEOUT_MS = 100

/** Stops a node, its connections and its timers. */
export async function stopNode(node: Libp2p): Promise<void> {
  clearLeftoverTimers(node)
  await Promise.all(node.getConnections().map(closeSoon))
  await node.stop()
}

/** Flushes and closes, with a timeout in case the peer is closing too or does not read. */
async function closeSoon(connection: Connection): Promise<void> {
  try {
    await connection.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
  } catch (error) {
    connection.abort(error as Error)
  }
}
