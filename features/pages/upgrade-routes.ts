import type { IncomingMessage } from 'node:http'
import type { Server, Socket } from 'node:net'
import { InvalidArgument } from '../../node/errors/errors.ts'

export type UpgradeHandler = (request: IncomingMessage, socket: Socket, head: Buffer) => void
type Routes = Map<string, UpgradeHandler>
/** A server that speaks only HTTP/2 lacks the callback. */
type HttpServer = Server & { shouldUpgradeCallback?: (request: IncomingMessage) => boolean }

const routesOfServers = new WeakMap<Server, Routes>()

/** Takes a server's WebSockets of one path, until the returned function is called. @throws InvalidArgument */
export function routeUpgrades(server: Server, path: string, handler: UpgradeHandler): () => void {
  const routes = routesOfServers.get(server) ?? intercept(server)
  const route = routeOf(path)
  if (routes.has(route))
    throw new InvalidArgument(`this server accepts pages at ${path} already: close those first, or give another path`)
  // Node emits an upgrade only if it has a listener.
  if (routes.size === 0) server.on('upgrade', takeOrRefuse)
  routes.set(route, handler)
  return () => {
    routes.delete(route)
    if (routes.size === 0) server.off('upgrade', takeOrRefuse)
  }
}

/** Answers an upgrade with an HTTP error. @param status such as `403 Forbidden` */
export function refuseUpgrade(socket: Socket, status: string): void {
  // The client may be gone already, which changes nothing.
  socket.on('error', () => {})
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`, () => socket.destroy())
}

/** `ws` and the plug-ins of Fastify and Hono answer every upgrade, on any path. So their listeners must not see ours. */
function intercept(server: HttpServer): Routes {
  const routes: Routes = new Map()
  const handlerOf = ({ url = '' }: IncomingMessage): UpgradeHandler | undefined => routes.get(routeOf(url))
  const emit = server.emit.bind(server) as (event: string | symbol, ...args: unknown[]) => boolean
  server.emit = (event: string | symbol, ...args: unknown[]): boolean => {
    const handler = event === 'upgrade' ? handlerOf(args[0] as IncomingMessage) : undefined
    if (handler === undefined) return emit(event, ...args)
    handler(...(args as Parameters<UpgradeHandler>))
    return true
  }
  // A server without WebSockets ignores an offer such as `Upgrade: h2c`, and must go on doing so.
  const shouldUpgrade = server.shouldUpgradeCallback?.bind(server)
  if (shouldUpgrade !== undefined)
    server.shouldUpgradeCallback = (request) =>
      handlerOf(request) !== undefined || (hasOwnListener(server) && shouldUpgrade(request))
  if (server.listening) shieldListeners(server, (request) => handlerOf(request) !== undefined)
  routesOfServers.set(server, routes)
  return routes
}

/** Fastify forwards the upgrades of its second address to the `emit` that it found at `listen`, and so to the listeners. */
function shieldListeners(server: Server, isOurs: (request: IncomingMessage) => boolean): void {
  for (const listener of server.rawListeners('upgrade') as UpgradeHandler[]) {
    const shielded: UpgradeHandler = (request, ...rest) => {
      if (!isOurs(request)) listener.call(server, request, ...rest)
    }
    server.off('upgrade', listener)
    // As with `once`, this property lets the owner remove its listener.
    server.on('upgrade', Object.assign(shielded, { listener }))
  }
}

function takeOrRefuse(this: Server, request: IncomingMessage, socket: Socket, head: Buffer): void {
  const handler = routesOfServers.get(this)?.get(routeOf(request.url ?? ''))
  if (handler !== undefined) handler(request, socket, head)
  else if (!hasOwnListener(this)) refuseUpgrade(socket, '404 Not Found')
}

function hasOwnListener(server: Server): boolean {
  return server.listeners('upgrade').some((listener) => listener !== takeOrRefuse)
}

function routeOf(url: string): string {
  return url.split('?', 1)[0]!.replace(/\/$/, '')
}
