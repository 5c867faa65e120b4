import type { Socket } from 'node:net'
import type { InboundFilter } from '../libp2p-internals/inbound-handshakes.ts'
import { socketOf } from '../libp2p-internals/tcp-sockets.ts'
import type { MeshSecrets } from '../security/mesh-secrets.ts'
import { decodeHandoffRequest, isPartialRequest } from './handoff-request.ts'

/** Sends a socket towards an actor, and then destroys this process's copy. Returns false to keep the socket. */
export type SocketRouter = (peer: string, socket: Socket) => Promise<boolean>

/** Routes the connections that begin with a valid handoff request. */
export function handoffFilter(secrets: MeshSecrets, route: SocketRouter): InboundFilter {
  return async (connection, stopHandshakeTimer) => {
    const socket = socketOf(connection)
    if (socket === undefined) return false
    const bytes = await peek(socket)
    if (bytes === undefined) return true
    const peer = decodeHandoffRequest(bytes, secrets)
    if (peer === undefined || !(await route(peer, socket))) return socket.destroyed
    // The socket may be queued for a busy child. libp2p must not see it before our copy is closed, or it resets it.
    stopHandshakeTimer()
    if (!socket.destroyed) await new Promise((resolve) => socket.once('close', resolve))
    return true
  }
}

/** Returns the first bytes, or undefined if the socket closes. libp2p's own listener buffers the same bytes. */
async function peek(socket: Socket): Promise<Buffer | undefined> {
  const first = Promise.withResolvers<Buffer | undefined>()
  let bytes = Buffer.alloc(0)
  const onData = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk])
    if (!isPartialRequest(bytes)) first.resolve(bytes)
  }
  const onClose = (): void => first.resolve(undefined)
  socket.on('data', onData).on('close', onClose)
  try {
    return await first.promise
  } finally {
    socket.off('data', onData).off('close', onClose)
  }
}
