import type { Duplex } from 'node:stream'
import { warnMissing } from './warn-missing.ts'

/**
 * Closes an HTTP connection, and ignores the requests that are already read. Node would keep each of them until the end
 * of the event-loop turn, and one read can hold thousands.
 */
export function dropHttpClient(socket: Duplex): void {
  const { parser } = socket as { readonly parser?: { onIncoming?: unknown } | null }
  if (typeof parser?.onIncoming === 'function') parser.onIncoming = () => 0
  else if (!socket.destroyed) warnMissing('socket.parser.onIncoming', 'a flood of HTTP requests can fill the heap')
  socket.destroy()
}
