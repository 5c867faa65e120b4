import { rmSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type AddressInfo, type ListenOptions, Server } from 'node:net'
import { resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Address, type Listener, type PreloadMessage, PROXY_CHECK_HEADER, type SocketHandle } from './messages.ts'
import { hasFile, nameBeside, publishSocketFile, removeSocketFile, restoreSocketFile } from './socket-files.ts'

/** Before a port closes, an instance takes the connections that wait on it for at most this long. @limit Internal */
const EMPTY_BACKLOG_MS = 1_000
/** A turn of the event loop that is shorter than this counts as idle. @limit Internal */
const IDLE_TURN_MS = 0.25

/** A call of `listen` with a fixed TCP port, or with the file of a Unix socket. */
export interface Wanted {
  readonly key: string
  readonly port?: number
  /** Absolute. */
  readonly path?: string
  readonly options: ListenOptions
  readonly onListening: (() => void) | undefined
}

type Accepted = Parameters<SocketHandle['onconnection']>
type Tell = (message: PreloadMessage, handle?: SocketHandle) => void

/** Node's own, from before the preload replaces it. */
// oxlint-disable-next-line unbound-method -- It is called with a server.
const listen = Server.prototype.listen as (this: Server, where: ListenOptions | SocketHandle, backlog?: number) => void

/** Reads every form of `listen`. Returns undefined for a handle, a free port, a socket without a file, or a mistake. */
export function readListenArguments(args: readonly unknown[]): Wanted | undefined {
  const [first, ...rest] = args
  const positional = {
    [typeof first === 'string' && Number.isNaN(Number(first)) ? 'path' : 'port']: first,
    host: rest.find((one) => typeof one === 'string'),
    backlog: rest.find((one) => typeof one === 'number'),
  }
  const options = (typeof first === 'object' && first !== null ? first : positional) as ListenOptions
  const onListening = rest.find((one): one is () => void => typeof one === 'function')
  if (options.port === undefined && isSocketFile(options.path))
    return { key: resolve(options.path), path: resolve(options.path), options, onListening }
  const port = Number(options.port)
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return undefined
  return { key: `${options.host ?? ''}:${port}`, port, options, onListening }
}

function isSocketFile(path: unknown): path is string {
  return (
    typeof path === 'string' && process.platform !== 'win32' && /^[^\0]/.test(path) && nameBeside(path) !== undefined
  )
}

/**
 * A program's server on a shared socket.
 *
 * The server itself listens on a private port, where the root checks its health. A second server, the acceptor, listens
 * on the shared socket and passes it the connections. So accepting can begin late and end early, while the program sees
 * one `listening` event, and can close its server as usual.
 */
export class SharedServer {
  isOpen = true
  readonly #server: Server
  readonly #acceptor = new Server().unref()
  readonly #wanted: Wanted
  readonly #held: Record<string, Address>
  readonly #tell: Tell
  #listener: Listener | undefined
  /** Whether it has made a socket file that the root does not hold yet. */
  #ownsFile = false

  static speaksHttp(server: Server): boolean {
    return 'closeIdleConnections' in server || 'updateSettings' in server
  }

  /** @param held the addresses of the root's sockets, by key; this server adds its own */
  constructor(server: Server, wanted: Wanted, held: Record<string, Address>, tell: Tell) {
    this.#server = server
    this.#wanted = wanted
    this.#held = held
    this.#tell = tell
    this.#acceptor.on('listening', () => this.#passConnections())
    this.#acceptor.on('error', (error) => {
      this.#close()
      server.emit('error', error)
    })
  }

  /** Stands for the program's `listen`. The first instance binds the socket, so it gets Node's own errors. */
  listen(): void {
    const { key, onListening } = this.#wanted
    if (onListening !== undefined) this.#server.once('listening', onListening)
    this.#overrideMethods()
    if (key in this.#held || this.#mayTestHeldPort()) return this.#listenPrivately()
    this.#acceptor.once('listening', () => this.#listenPrivately())
    this.#bind()
  }

  /** Begins to accept on the root's socket. If the root has none, it gets this server's. */
  accept(handle: SocketHandle | undefined): void {
    const report = (): void => {
      const listener = this.#listener!
      // Of two instances that have each bound a file, the later one has it.
      const sendsSocket = handle === undefined || this.#ownsFile
      this.#ownsFile = false
      this.#held[listener.key] = listener.address
      this.#tell({ type: 'preload:accepting', listener }, sendsSocket ? handleOf(this.#acceptor) : undefined)
    }
    if (!this.isOpen || this.#listener === undefined) return handle?.close()
    if (this.#acceptor.listening) {
      handle?.close()
      return report()
    }
    this.#acceptor.once('listening', report)
    if (handle === undefined) this.#bind()
    else this.#listenOn(handle)
  }

  /** Answers the proxy's health checks with 503. All other requests still reach the program. */
  failProxyChecks(): void {
    const emit = this.#server.emit.bind(this.#server)
    this.#server.emit = (event: string, ...args: unknown[]): boolean => {
      const [request, response] = args as [IncomingMessage, ServerResponse]
      if (event !== 'request' || !(PROXY_CHECK_HEADER in request.headers)) return emit(event, ...args)
      response.writeHead(503).end()
      return true
    }
  }

  /** Leaves new connections to other instances. If the port closes, it first takes those that the kernel would reset. */
  async stopAccepting(closesPort: boolean): Promise<void> {
    await nextTurn()
    const waiting = closesPort && this.#acceptor.listening ? await this.#emptyBacklog() : []
    this.#acceptor.close()
    for (const [status, client] of waiting) {
      if (this.isOpen) handleOf(this.#server).onconnection(status, client)
      else client?.close()
    }
  }

  /** Accepts without serving, because more connections would arrive while their requests run. */
  async #emptyBacklog(): Promise<Accepted[]> {
    const deadline = performance.now() + EMPTY_BACKLOG_MS
    const taken: Accepted[] = []
    handleOf(this.#acceptor).onconnection = (...accepted) => void taken.push(accepted)
    // Node may accept only once in each turn of its loop. After a long turn, a connection may be waiting again.
    for (;;) {
      const before = taken.length
      const beganAt = performance.now()
      await nextTurn()
      const now = performance.now()
      if (now > deadline || (taken.length === before && now - beganAt < IDLE_TURN_MS)) return taken
    }
  }

  /** Tools that look for a free port listen on it at several addresses. A server that stays gets its error at `accept`. */
  #mayTestHeldPort(): boolean {
    const isHeld = (address: Address): boolean => typeof address !== 'string' && address.port === this.#wanted.port
    return !SharedServer.speaksHttp(this.#server) && Object.values(this.#held).some(isHeld)
  }

  #bind(): void {
    const { path, options } = this.#wanted
    const aside = path === undefined || hasFile(path) ? undefined : nameBeside(options.path!)
    if (aside === undefined) return listen.call(this.#acceptor, options)
    listen.call(this.#acceptor, { ...options, path: aside })
    if (!this.#acceptor.listening) return
    publishSocketFile(aside, path!)
    this.#ownsFile = true
  }

  #listenOn(handle: SocketHandle): void {
    const { path, options } = this.#wanted
    if (path === undefined) return listen.call(this.#acceptor, handle, options.backlog)
    // `listen` takes only TCP handles. This is how `node:cluster` passes that of a Unix socket.
    Reflect.set(this.#acceptor, '_handle', handle)
    Reflect.apply(Reflect.get(this.#acceptor, '_listen2') as () => void, this.#acceptor, [
      null,
      -1,
      -1,
      options.backlog,
    ])
  }

  #listenPrivately(): void {
    const server = this.#server
    const { key, path, options } = this.#wanted
    server.prependOnceListener('listening', () => {
      const privatePort = path === undefined ? (Server.prototype.address.call(server) as AddressInfo).port : undefined
      this.#listener = {
        key,
        address: path ?? this.#address()!,
        privatePort,
        isHttp: SharedServer.speaksHttp(server),
        isTls: 'setSecureContext' in server,
        isHttp2: 'updateSettings' in server,
      }
      this.#tell({ type: 'preload:listening', listener: this.#listener })
    })
    if (path === undefined) return listen.call(server, { host: '127.0.0.1', port: 0, signal: options.signal })
    // A port would let in the users that the file's mode keeps out.
    const aside = nameBeside(options.path!)!
    listen.call(server, { path: aside, signal: options.signal })
    rmSync(aside, { force: true })
    restoreSocketFile(path)
  }

  /** As in `node:cluster`, the server makes the sockets itself, so that its options, counts and limits apply. */
  #passConnections(): void {
    handleOf(this.#acceptor).onconnection = (status, client) => handleOf(this.#server).onconnection(status, client)
  }

  #address(): Address | null {
    const { key, port, path, options } = this.#wanted
    if (path !== undefined) return options.path!
    const address = options.host ?? '::'
    const unbound = { address, family: address.includes(':') ? 'IPv6' : 'IPv4', port: port! }
    return this.#held[key] ?? this.#acceptor.address() ?? (this.#mayTestHeldPort() ? unbound : null)
  }

  #overrideMethods(): void {
    const server = this.#server
    const address = server.address.bind(server)
    server.address = () => (this.isOpen ? this.#address() : address())
    // Libraries also close an HTTP server with the method of `net.Server`, so this follows its handle instead.
    server.prependOnceListener('listening', () => {
      const handle = handleOf(server)
      const close = handle.close.bind(handle)
      handle.close = () => {
        this.#close()
        close()
      }
    })
  }

  #close(): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.#acceptor.close()
    if (this.#ownsFile) removeSocketFile(this.#wanted.path!)
    this.#tell({ type: 'preload:closed', key: this.#wanted.key })
  }
}

/** Node has no public way to hold a listening socket without accepting on it. */
export function handleOf(server: Server): SocketHandle {
  return Reflect.get(server, '_handle') as SocketHandle
}
