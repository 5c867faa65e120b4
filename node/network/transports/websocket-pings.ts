// Keeps proxies from closing quiet WebSockets, which they commonly do after 30 or 60 s.
import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'
import { outsideScopes } from '../../scopes/cancel-scope.ts'

/** A WebSocket that has sent nothing sends a ping within this time. @limit Internal */
export const WEBSOCKET_PING_MS = 14_000
/** The ping thus comes after 10.5 s at the earliest. By then the connection monitor has usually sent its own. */
const CHECKS_PER_PING = 4

interface Quiet {
  readonly socket: Socket
  written: number
  /** Checks in a row that have found no write. */
  checks: number
}

const watched = new Map<WebSocket, Quiet>()
/** One timer serves all, because waking up is most of the cost. */
let timer: NodeJS.Timeout | undefined

/** Both ends ping and neither waits for an answer, so the connection of a busy peer stays open. */
export function pingWhenQuiet(websocket: WebSocket, socket: Socket): void {
  watched.set(websocket, { socket, written: 0, checks: 0 })
  timer ??= outsideScopes(() => setInterval(checkAll, WEBSOCKET_PING_MS / CHECKS_PER_PING).unref())
  websocket.once('close', () => forget(websocket))
}

function forget(websocket: WebSocket): void {
  watched.delete(websocket)
  if (watched.size > 0) return
  clearInterval(timer)
  timer = undefined
}

function checkAll(): void {
  for (const [websocket, quiet] of watched) {
    const { bytesWritten } = quiet.socket
    quiet.checks = bytesWritten === quiet.written ? quiet.checks + 1 : 0
    quiet.written = bytesWritten
    if (quiet.checks >= CHECKS_PER_PING - 1 && websocket.bufferedAmount === 0) websocket.ping()
  }
}
