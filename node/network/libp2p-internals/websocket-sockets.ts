// `@libp2p/websockets` uses only what a browser's WebSocket offers. So it cannot pause reading or notice a drain.
// This file gives its connections their real sockets.
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type ListenOptions, Server, Socket } from 'node:net'
import type {
  Connection,
  DialTransportOptions,
  Listener,
  MultiaddrConnection,
  Transport,
  Upgrader,
} from '@libp2p/interface'
import type { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { WebSocket, WebSocketServer } from 'ws'
import { LoopTimer } from '../../scopes/loop-timer.ts'
import { HANDSHAKE_TIMEOUT_MS } from './inbound-handshakes.ts'
import { dropHttpClient } from './drop-http-client.ts'
import { FramedSocket } from './framed-socket.ts'
import { warnMissing } from './warn-missing.ts'

type OnOpen = (websocket: WebSocket, socket: Socket) => void

/** Runs the transport's `dial` with the connect step replaced. */
export async function dialWith(
  transport: Transport,
  address: Multiaddr,
  options: DialTransportOptions,
  connect: (address: Multiaddr, options: DialTransportOptions) => Promise<WebSocket>,
  onOpen: OnOpen,
): Promise<Connection> {
  const upgradeOutbound = async (connection: MultiaddrConnection): Promise<Connection> => {
    attachSocket(connection, onOpen)
    return await abortOnFailure(connection, options.upgrader.upgradeOutbound(connection, options))
  }
  const connecting = Object.create(transport, { _connect: { value: connect } }) as Transport
  return await connecting.dial(address, { ...options, upgrader: { upgradeOutbound } as unknown as Upgrader })
}

/** Creates a listener that bounds its messages and the time until a client has upgraded. */
export function listenWith(transport: Transport, upgrader: Upgrader, maxPayload: number, onOpen: OnOpen): Listener {
  const waiting = new Map<Socket, LoopTimer>()
  const stopWaiting = (socket: Socket): void => {
    waiting.get(socket)?.stop()
    waiting.delete(socket)
  }
  const upgradeInbound = async (connection: MultiaddrConnection, options: { signal: AbortSignal }): Promise<void> => {
    const socket = attachSocket(connection, onOpen)
    for (const upgraded of socket === undefined ? waiting.keys() : [socket]) stopWaiting(upgraded)
    await abortOnFailure(connection, upgrader.upgradeInbound(connection, options))
  }
  const listener = transport.createListener({ upgrader: { upgradeInbound } as unknown as Upgrader })
  const { server, wsServer } = listener as { readonly server?: Server; readonly wsServer?: WebSocketServer }
  if (!(server instanceof Server) || wsServer?.options === undefined) {
    warnMissing('listener.wsServer', 'silent WebSocket clients are not disconnected')
    return listener
  }
  wsServer.options.maxPayload = maxPayload
  Object.assign(listener, { httpRequestHandler: refuseRequest })
  server.on('connection', (socket) => {
    waiting.set(socket, new LoopTimer(HANDSHAKE_TIMEOUT_MS, () => socket.destroy()).unref())
    socket.once('close', () => stopWaiting(socket))
  })
  // A failed accept, as when descriptors run out, must not end the process.
  server.on('error', () => {})
  // Without `exclusive`, all workers of node:cluster share one port.
  const listen = server.listen.bind(server)
  Object.assign(server, { listen: (options: ListenOptions) => listen({ ...options, exclusive: true }) })
  return listener
}

/** Answers a request that is no upgrade, such as a health check. A client that does not wait for answers is dropped. */
function refuseRequest(request: IncomingMessage, response: ServerResponse): void {
  if (response.socket === null) dropHttpClient(request.socket)
  else response.writeHead(400, { connection: 'close' }).end('Only WebSocket connections are supported')
}

function attachSocket(maConn: MultiaddrConnection, onOpen: OnOpen): Socket | undefined {
  const connection = maConn as AbstractMultiaddrConnection & { readonly websocket?: WebSocket & { _socket?: Socket } }
  const { websocket } = connection
  const raw = websocket?._socket
  if (websocket === undefined || !(raw instanceof Socket)) {
    warnMissing('maConn.websocket._socket', 'WebSocket connections are slow and have no keep-alive')
    return undefined
  }
  const socket = new FramedSocket(raw, (bytes, onWritten) => websocket.send(bytes, onWritten))
  Object.assign(connection, { socket })
  connection.sendData = (data) => socket.writeAll(data)
  connection.sendPause = () => websocket.pause()
  connection.sendResume = () => websocket.resume()
  connection.sendClose = async (options) => {
    if (raw.destroyed) return
    websocket.close()
    // A busy peer would not answer the close frame.
    raw.destroySoon()
    await once(raw, 'close', options)
  }
  raw.on('drain', () => connection.safeDispatchEvent('drain'))
  websocket.on('error', (error) => connection.abort(error))
  onOpen(websocket, raw)
  return raw
}

async function abortOnFailure<T>(connection: MultiaddrConnection, upgrade: Promise<T>): Promise<T> {
  try {
    return await upgrade
  } catch (error) {
    connection.abort(error as Error)
    throw error
  }
}
