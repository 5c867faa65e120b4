import { Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** Private fields of `libp2p`'s connection and of the `@libp2p/tcp` connection below it. */
interface ConnectionFields {
  readonly muxer?: {
    readonly ping?: () => Promise<unknown>
    readonly getRTT?: () => number
    readonly activePing?: unknown
  }
  readonly maConn?: { readonly socket?: { readonly localAddress?: string; readonly raw?: Socket } }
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

/** Like {@link socketOf}, but undefined for a unix socket. */
export function tcpSocketOf(connection: Connection): Socket | undefined {
  const socket = socketOf(connection)
  return socket?.remotePort === undefined ? undefined : socket
}

/** The socket below a direct connection, also of WebSocket and nanomsg. */
export function socketOf(connection: Connection): Socket | undefined {
  const given = (connection as ConnectionFields).maConn?.socket
  const socket = given?.raw ?? given
  if (socket instanceof Socket) return socket
  if (usesSocket(connection))
    warnMissing('connection.maConn.socket', 'dead connections are not noticed, and none is renewed')
  return undefined
}

/**
 * Sends a yamux ping, unless one is unanswered, and resolves at the answer. It has no timeout, because yamux ends a
 * connection when an abandoned ping is answered.
 */
export async function ping(connection: Connection): Promise<void> {
  const { muxer } = connection as ConnectionFields
  if (typeof muxer?.ping !== 'function') warnMissing('muxer.ping', 'idle connections are not pinged')
  await muxer?.ping?.()
}

/** Resolves when the peer has received all that the multiplexer has sent so far. An earlier ping cannot show that. */
export async function pingBehindData(connection: Connection): Promise<void> {
  const { muxer } = connection as ConnectionFields
  const earlier = muxer?.activePing
  // yamux forgets its keep-alive ping a few microtasks after the answer. Until then a new ping would resolve at once.
  if (earlier !== undefined) while (muxer?.activePing === earlier) await ping(connection)
  await ping(connection)
}

/** The milliseconds that the last yamux ping took; undefined before the first answer. */
export function roundTripOf(connection: Connection): number | undefined {
  const { muxer } = connection as ConnectionFields
  if (typeof muxer?.getRTT !== 'function') warnMissing('muxer.getRTT', 'near relays are not preferred')
  const ms = muxer?.getRTT?.() ?? -1
  return ms < 0 ? undefined : ms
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
