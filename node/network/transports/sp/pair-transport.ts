import { randomInt } from 'node:crypto'
import { once, setMaxListeners } from 'node:events'
import { connect, type Server } from 'node:net'
import {
  type ComponentLogger,
  type Connection,
  type DialTransportOptions,
  type Listener,
  type ListenerEvents,
  type Logger,
  type Transport,
  TypedEventEmitter,
  type Upgrader,
} from '@libp2p/interface'
import { getThinWaistAddresses, ipPortToMultiaddr } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { SP_SUFFIX, spEndpoint } from '../transport-addresses.ts'
import { KIND, PairConnection, sendControl, sessionOf } from './pair-connection.ts'
import { SpPipe } from './sp-pipe.ts'
import { listenSp, netOptionsOf, type SpServer } from './sp-server.ts'

/** One PAIR message. Larger values are split. @limit Internal */
// Peers send at most one Noise frame of 64 KiB in each.
const MAX_PAIR_MESSAGE_BYTES = 128 * 1024
/** How long a PAIR pipe without a session stays open. @limit Internal */
// A forwarder then dials again.
const IDLE_PIPE_MS = 60_000

const PAIR = { protocol: 'PAIR0', maxBytes: MAX_PAIR_MESSAGE_BYTES } as const

/** A libp2p transport over nanomsg's PAIR protocol, on TCP and IPC. */
export function pairTransport({ logger }: { logger: ComponentLogger }): Pick<Transport, 'dial' | 'createListener'> {
  const log = logger.forComponent('libp2p:nanomsg')
  return {
    dial: async (address, options) => await dial(address, options, log),
    createListener: ({ upgrader }) => new PairListener(upgrader, log),
  }
}

async function dial(remoteAddr: Multiaddr, options: DialTransportOptions, log: Logger): Promise<Connection> {
  options.signal.throwIfAborted()
  const endpoint = spEndpoint(remoteAddr.toString())!
  const socket = connect(netOptionsOf(endpoint))
  const pipe = new SpPipe(socket, { ...PAIR, isIpc: 'path' in endpoint })
  const connection = new PairConnection(pipe, randomInt(2 ** 32), { remoteAddr, direction: 'outbound', log })
  pipe.onMessage = (message) => connection.receive(message)
  try {
    await once(socket, 'connect', { signal: options.signal })
    sendControl(pipe, KIND.open, connection.session)
    return await options.upgrader.upgradeOutbound(connection, options)
  } catch (error) {
    connection.abort(error as Error)
    // libp2p would report a wrong header as a failed encryption.
    throw socket.errored ?? error
  }
}

/** Unlike a PAIR socket of nanomsg, it accepts many peers, each on its own pipe. */
class PairListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #upgrader: Upgrader
  readonly #log: Logger
  readonly #closing = new AbortController()
  #listening: { readonly server: SpServer; readonly address: Multiaddr } | undefined

  constructor(upgrader: Upgrader, log: Logger) {
    super()
    this.#upgrader = upgrader
    this.#log = log
    setMaxListeners(0, this.#closing.signal)
  }

  async listen(address: Multiaddr): Promise<void> {
    const onPipe = (pipe: SpPipe): void => this.#serve(pipe, address)
    this.#listening = { address, server: await listenSp(spEndpoint(address.toString())!, { ...PAIR, onPipe }) }
    this.safeDispatchEvent('listening')
  }

  /** Named as in libp2p's listeners, for `stopAccepting`. */
  get server(): Server | undefined {
    return this.#listening?.server.netServer
  }

  getAddrs(): Multiaddr[] {
    if (this.#listening === undefined) return []
    const { address, server } = this.#listening
    if (server.port === undefined) return [address]
    return getThinWaistAddresses(address, server.port).map((one) => one.encapsulate(SP_SUFFIX))
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    const server = this.#listening?.server
    this.#listening = undefined
    this.#closing.abort()
    await server?.close()
    this.safeDispatchEvent('close')
  }

  #serve(pipe: SpPipe, address: Multiaddr): void {
    const { socket } = pipe
    const { remoteAddress: ip, remotePort = 0 } = socket
    // The zone of a link-local address is not part of the IP in a multiaddr.
    const remoteAddr =
      ip === undefined ? address : ipPortToMultiaddr(ip.replace(/%.*/, ''), remotePort).encapsulate(SP_SUFFIX)
    let current: PairConnection | undefined
    const idle = setTimeout(() => {
      if (current === undefined) socket.destroy()
    }, IDLE_PIPE_MS).unref()
    socket.once('close', () => clearTimeout(idle))
    const open = (session: number): void => {
      current?.onRemoteReset()
      const connection = new PairConnection(pipe, session, { remoteAddr, direction: 'inbound', log: this.#log })
      current = connection
      connection.addEventListener('close', () => {
        if (current === connection) current = undefined
        if (!socket.destroyed) idle.refresh()
      })
      this.#upgrader
        .upgradeInbound(connection, { signal: this.#closing.signal })
        .catch((error: unknown) => connection.abort(error as Error))
    }
    pipe.onMessage = (message) => {
      const session = sessionOf(message)
      if (session === undefined) socket.destroy()
      else if (message[0] === KIND.open) open(session)
      else if (session === current?.session) current.receive(message)
      // Behind a forwarder, a dialler has no other way to learn that this process was restarted.
      else if (message[0] === KIND.data && !socket.writableNeedDrain) sendControl(pipe, KIND.close, session)
    }
  }
}
