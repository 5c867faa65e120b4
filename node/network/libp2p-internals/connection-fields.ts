import type { Connection } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** Private fields of `libp2p`'s connection and of the `@libp2p/tcp` connection below it. */
interface ConnectionFields {
  readonly muxer?: object
  readonly maConn?: { readonly socket?: { readonly localAddress?: string } }
}

/** Whether a connection has a socket of its own. Relayed and in-memory connections have none. */
export function usesSocket({ remoteAddr }: Pick<Connection, 'remoteAddr'>): boolean {
  return !/^\/memory\/|\/p2p-circuit/.test(String(remoteAddr))
}

/** The local IP address of a direct TCP connection. */
export function ownIpOf(connection: Connection): string | undefined {
  const socket = (connection as ConnectionFields).maConn?.socket
  if (socket === undefined && usesSocket(connection))
    warnMissing('connection.maConn.socket', 'connections from a lost IP address are not closed')
  return plainIp(socket?.localAddress)
}

/** The stream multiplexer of a connection. */
export function muxerOf(connection: Connection): object | undefined {
  const { muxer } = connection as ConnectionFields
  if (muxer === undefined) warnMissing('connection.muxer', 'a flooding peer is disconnected but not barred')
  return muxer
}

/** Removes the `::ffff:` prefix that dual-stack sockets put on IPv4 addresses. */
export function plainIp(address: string | undefined): string | undefined {
  return address?.replace(/^::ffff:(?=\d+\.)/i, '')
}
