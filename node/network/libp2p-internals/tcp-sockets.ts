import type { Socket } from 'node:net'
import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { ipPortToMultiaddr } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { plainIp, usesSocket } from './connection-fields.ts'
import { warnMissing } from './warn-missing.ts'

const CONSEQUENCE = 'connections from other hosts to child actors are relayed'

/** The socket of a TCP connection; undefined for unix, relayed and in-memory connections. */
export function socketOf(connection: MultiaddrConnection): Socket | undefined {
  const { socket } = connection as { readonly socket?: Socket }
  if (socket === undefined && usesSocket(connection)) warnMissing('maConn.socket', CONSEQUENCE)
  return socket?.remotePort === undefined ? undefined : socket
}

export interface SocketComponents {
  readonly upgrader: Upgrader
  readonly transportManager: { dialTransportForMultiaddr(address: Multiaddr): Transport | undefined }
}

/**
 * Runs the inbound handshake on a socket that another process accepted.
 *
 * `@libp2p/tcp` does not export its socket wrapper. So this runs its `dial` with the connect step replaced.
 *
 * @param greeting sent before the handshake
 */
export async function upgradeSocket(
  { upgrader, transportManager }: SocketComponents,
  socket: Socket,
  greeting: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const address = ipPortToMultiaddr(plainIp(socket.remoteAddress) ?? '', socket.remotePort ?? 0)
  const tcp = transportManager.dialTransportForMultiaddr(address)
  if (tcp === undefined || !('_connect' in tcp)) {
    warnMissing('tcp._connect', CONSEQUENCE)
    throw new Error('the TCP transport cannot take over a socket')
  }
  const upgradeOutbound = async (connection: MultiaddrConnection): Promise<void> => {
    connection.direction = 'inbound'
    connection.send(greeting)
    await upgrader.upgradeInbound(connection, { signal })
  }
  const connected = Object.create(tcp, { _connect: { value: async () => socket } }) as Transport
  await connected.dial(address, { signal, upgrader: { upgradeOutbound } as unknown as Upgrader })
}
