import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type WebSocket, WebSocketServer } from 'ws'
import { HttpServer } from '../../../node/network/http-server.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'

/** HTTP connections to `attach`. @limit Internal */
const MAX_DEVTOOLS_CONNECTIONS = 64
/** Time to send a request to `attach`. @limit Internal */
const DEVTOOLS_REQUEST_MS = 10_000

export interface DevToolsServer extends Disposable {
  readonly url: string
  readonly devtoolsUrl: string
  /** The one client that the server accepts. Its socket is paused. */
  readonly client: Promise<WebSocket>
}

/** Serves a WebSocket with a random path on loopback. Node's inspector also lists it at `/json`, for every local user. */
export async function serveDevTools(port: number): Promise<DevToolsServer> {
  const server = new HttpServer(MAX_DEVTOOLS_CONNECTIONS, DEVTOOLS_REQUEST_MS)
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening')
  } catch (error) {
    throw new CommandError('BAD_OPTION', EXIT.usage, `${(error as Error).message}: give another --port`)
  }
  const id = randomUUID()
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const url = `ws://${address}/${id}`
  const devtoolsUrl = `devtools://devtools/bundled/js_app.html?v8only=true&ws=${address}/${id}`
  server.serve((_request, response) => void response.writeHead(404).end("use the URL that 'greenroom attach' prints\n"))
  const sockets = new WebSocketServer({ noServer: true })
  const client = Promise.withResolvers<WebSocket>()
  server.on('upgrade', (request, socket, head) => {
    socket.on('error', () => {})
    if (!isFromDebugger(request) || request.url !== `/${id}` || sockets.clients.size > 0) {
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
      return
    }
    sockets.handleUpgrade(request, socket, head, (accepted) => {
      server.exempt(socket)
      accepted.on('error', () => {}).pause()
      client.resolve(accepted)
    })
  })
  return {
    url,
    devtoolsUrl,
    client: client.promise,
    [Symbol.dispose]: () => {
      for (const socket of sockets.clients) socket.terminate()
      server.close().closeAllConnections()
    },
  }
}

/** Keeps out web pages, which can reach loopback ports directly or by DNS rebinding. */
function isFromDebugger({ headers: { host = '', origin } }: IncomingMessage): boolean {
  return (
    /^(127\.0\.0\.1|localhost)(:\d+)?$/i.test(host) && (origin === undefined || /^(chrome-)?devtools:\/\//.test(origin))
  )
}
