import { type AddressInfo, type ListenOptions, Server } from 'node:net'
import type { Listener, PreloadMessage, SocketHandle } from './messages.ts'

/** A call of `listen` with a fixed TCP port. */
interface Wanted {
  readonly key: string
  readonly port: number
  readonly options: ListenOptions
  readonly onListening: (() => void) | undefined
}

type Tell = (message: PreloadMessage, handle?: SocketHandle) => void

/** Node's own, from before the preload replaces it. */
// oxlint-disable-next-line unbound-method -- It is called with a server.
const listen = Server.prototype.listen as (this: Server, where: ListenOptions | SocketHandle, backlog?: number) => void

/** Reads every form of `listen`. Returns undefined for a path, a handle, a free port or a mistake. */
export function readListenArguments(args: readonly unknown[]): Wanted | undefined {
  const [first, ...rest] = args
  const positional = {
    port: first,
    host: rest.find((one) => typeof one === 'string'),
    backlog: rest.find((one) => typeof one === 'number'),
  }
  const options = (typeof first === 'object' && first !== null ? first : positional) as ListenOptions
  const port = Number(options.port)
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return undefined
  const onListening = rest.find((one): one is () => void => typeof one === 'function')
  return { key: `${options.host ?? ''}:${port}`, port, options, onListening }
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
  readonly #held: Record<string, AddressInfo>
  readonly #tell: Tell
  #listener: Listener | undefined

  /** @param held the addresses of the root's sockets, by key; this server adds its own */
  constructor(server: Server, wanted: Wanted, held: Record<string, AddressInfo>, tell: Tell) {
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
    const { key, options, onListening } = this.#wanted
    if (onListening !== undefined) this.#server.once('listening', onListening)
    this.#overrideMethods()
    if (key in this.#held) return this.#listenPrivately()
    this.#acceptor.once('listening', () => this.#listenPrivately())
    listen.call(this.#acceptor, options)
  }

  /** Begins to accept on the root's socket. If the root has none, it gets this server's. */
  accept(handle: SocketHandle | undefined): void {
    const { options } = this.#wanted
    const report = (): void => {
      const listener = this.#listener!
      this.#held[listener.key] = listener.address
      this.#tell({ type: 'preload:accepting', listener }, handle ? undefined : handleOf(this.#acceptor))
    }
    if (!this.isOpen || this.#listener === undefined) return handle?.close()
    if (this.#acceptor.listening) {
      handle?.close()
      return report()
    }
    this.#acceptor.once('listening', report)
    listen.call(this.#acceptor, handle ?? options, options.backlog)
  }

  /** Leaves new connections to other instances. */
  stopAccepting(): void {
    this.#acceptor.close()
  }

  #listenPrivately(): void {
    const server = this.#server
    const { key, options } = this.#wanted
    server.prependOnceListener('listening', () => {
      const { port: privatePort } = Server.prototype.address.call(server) as AddressInfo
      this.#listener = {
        key,
        address: this.#address()!,
        privatePort,
        isTls: 'setSecureContext' in server,
        isHttp2: 'updateSettings' in server,
      }
      this.#tell({ type: 'preload:listening', listener: this.#listener })
    })
    listen.call(server, { host: '127.0.0.1', port: 0, signal: options.signal })
  }

  /** As in `node:cluster`, the server makes the sockets itself, so that its options, counts and limits apply. */
  #passConnections(): void {
    handleOf(this.#acceptor).onconnection = (status, client) => handleOf(this.#server).onconnection(status, client)
  }

  #address(): AddressInfo | null {
    return this.#held[this.#wanted.key] ?? (this.#acceptor.address() as AddressInfo | null)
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
    this.#tell({ type: 'preload:closed', key: this.#wanted.key })
  }
}

/** Node has no public way to hold a listening socket without accepting on it. */
function handleOf(server: Server): SocketHandle {
  return Reflect.get(server, '_handle') as SocketHandle
}
