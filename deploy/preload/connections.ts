import { subscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'
import type { ServerHttp2Session } from 'node:http2'
import type { Server, Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { Http2Sessions } from './http2-sessions.ts'
import type { CutRequests } from './messages.ts'

const CHECK_MS = 25
/** Of the requests that a drain cuts off, so many are named. @limit Internal */
const MAX_NAMED_REQUESTS = 3
const EVENT_STREAM_HEADER = /^content-type:\s*text\/event-stream/im

/** The connections of the shared servers, also of closed ones. It does no work for an HTTP/1 request until the drain begins. */
export class Connections {
  readonly #servers = new WeakSet<Server>()
  readonly #sockets = new Set<Socket>()
  readonly #sessions = new Http2Sessions()
  /** The TCP connections of TLS servers, which include those that are in their handshake. */
  readonly #encrypted = new Set<Socket>()
  readonly #activity = new WeakMap<Socket, { readonly bytesRead: number; readonly at: number }>()

  watch(server: Server): void {
    if (this.#servers.has(server)) return
    this.#servers.add(server)
    const isTls = 'setSecureContext' in server
    server.on('connection', (socket) => track(isTls ? this.#encrypted : this.#sockets, socket))
    server.on('secureConnection', (socket: Socket) => track(this.#sockets, socket))
    server.on('session', (session: ServerHttp2Session) => this.#sessions.add(session))
  }

  /** Ends each connection after its next response, or `idleMs` of silence. Returns those that are still busy after `ms`. */
  async drain(ms: number, idleMs: number): Promise<CutRequests> {
    const deadline = performance.now() + ms
    subscribe('http.server.request.start', (message) => {
      const { server, response } = message as { server: Server; response: ServerResponse }
      if (this.#servers.has(server)) makeLast(response)
    })
    while (this.#hasWork() && performance.now() < deadline) {
      this.#sessions.closeAll(idleMs)
      for (const socket of this.#sockets) this.#windDown(socket, idleMs)
      await delay(CHECK_MS)
    }
    const busy = this.#awaited().filter((socket) => stateOf(socket) === 'busy')
    const names = new Set(busy.flatMap((socket) => responseOf(socket) ?? []).map(nameRequest))
    return { count: busy.length, names: [...names].slice(0, MAX_NAMED_REQUESTS) }
  }

  closeAll(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #hasWork(): boolean {
    const hasHandshake = this.#encrypted.size > [...this.#sockets].filter((socket) => 'encrypted' in socket).length
    return hasHandshake || this.#awaited().length > 0
  }

  /** A WebSocket or an event stream has no end to wait for. The program can close it on SIGTERM. */
  #awaited(): Socket[] {
    const hasOnlyEventStreams = this.#sessions.withOnlyEventStreams()
    return [...this.#sockets].filter((socket) => stateOf(socket) !== 'endless' && !hasOnlyEventStreams(socket))
  }

  /** Node's `closeIdleConnections` would not wait for silence, and cuts a response that a slow client still reads. */
  #windDown(socket: Socket, idleMs: number): void {
    const response = responseOf(socket)
    if (response !== undefined) makeLast(response)
    const now = performance.now()
    const last = this.#activity.get(socket)
    const isSilent = stateOf(socket) === 'idle' && last?.bytesRead === socket.bytesRead
    if (!isSilent) this.#activity.set(socket, { bytesRead: socket.bytesRead, at: now })
    else if (now - last.at >= idleMs) socket.destroy()
  }
}

function track(all: Set<Socket>, one: Socket): void {
  all.add(one)
  one.on('close', () => all.delete(one))
}

/** Leaves out the query, which may hold secrets. */
function nameRequest({ req: request }: ServerResponse): string {
  // A router of Express or Connect removes its own prefix from `url`.
  const url = String(Reflect.get(request, 'originalUrl') ?? request.url)
  return `${request.method} ${url.replace(/[?#].*/s, '')}`
}

/** A connection that is not HTTP/1 counts as busy until it closes. */
function stateOf(socket: Socket): 'busy' | 'idle' | 'endless' {
  const parser: unknown = Reflect.get(socket, 'parser')
  if (parser === null) return 'endless'
  const response = responseOf(socket)
  if (response !== undefined) return isEventStream(response) ? 'endless' : 'busy'
  return parser === undefined ? 'busy' : 'idle'
}

/** An `EventSource` reconnects by itself. The streamed answer to a POST is a request like any other. */
function isEventStream(response: ServerResponse): boolean {
  if (response.req.method !== 'GET' || response.writableEnded) return false
  // `getHeader` does not know those that were given to `writeHead`.
  return EVENT_STREAM_HEADER.test(String(Reflect.get(response, '_header')))
}

/** The response that has not been written in full yet. Counting responses instead would slow every request. */
function responseOf(socket: Socket): ServerResponse | undefined {
  return (Reflect.get(socket, '_httpMessage') as ServerResponse | null) ?? undefined
}

/** Makes a response the last one on its connection, unless its headers are sent. */
function makeLast(response: ServerResponse): void {
  if (response.headersSent || !response.shouldKeepAlive) return
  response.shouldKeepAlive = false
  // The program's own `Connection` header would overrule that. Proxies copy it from their upstream.
  const writeHead = response.writeHead.bind(response) as (...args: unknown[]) => ServerResponse
  response.writeHead = (...args: unknown[]) => {
    if (response.hasHeader('connection')) response.setHeader('Connection', 'close')
    return writeHead(...args.map(withClose))
  }
}

/** @param argument of `writeHead`, whose headers are an object, or a list in which each value follows its name */
function withClose(argument: unknown): unknown {
  if (typeof argument !== 'object' || argument === null) return argument
  if (Array.isArray(argument))
    return argument.map((item, at) => (at % 2 === 1 ? closing(argument[at - 1], item) : item))
  return Object.fromEntries(Object.entries(argument).map(([name, value]) => [name, closing(name, value)]))
}

function closing(name: unknown, value: unknown): unknown {
  return String(name).toLowerCase() === 'connection' ? 'close' : value
}
