import type { ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import type { ParentMessage } from './boot-message.ts'

/** Maximum sockets that wait for one busy child. Further connections to it are relayed. @limit Protocol */
const MAX_QUEUED_SOCKETS = 256

/**
 * Sends a socket to a child, and closes this process's copy. Returns false if it did not take the socket.
 *
 * @param route the peer ids from below this child down to the wanted actor; empty if that is the child
 */
export type SocketSender = (socket: Socket, route: readonly string[]) => boolean

export function socketSender(child: ChildProcess): SocketSender {
  // Node sends one socket at a time, and forgets its queue when the child exits.
  const queued = new Set<Socket>()
  child.once('exit', () => {
    for (const socket of queued) socket.destroy()
  })
  return (socket, route) => {
    if (!child.connected || queued.size >= MAX_QUEUED_SOCKETS) return false
    queued.add(socket)
    // Otherwise Node ties the listener to the child, and closing the listener hangs once the child has exited.
    Object.assign(socket, { server: null })
    // Without keepOpen, Node reads and discards the peer's bytes until the child has acknowledged the socket.
    child.send({ type: 'socket', route } satisfies ParentMessage, socket, { keepOpen: true }, () => {
      queued.delete(socket)
      socket.destroy()
    })
    return true
  }
}
