import { once } from 'node:events'
import type { DialTransportOptions, Transport } from '@libp2p/interface'
import { webSockets, type WebSocketsComponents } from '@libp2p/websockets'
import type { Multiaddr } from '@multiformats/multiaddr'
import { WebSocket } from 'ws'
import { describeError } from '../../errors/errors.ts'
import { dialWith, listenWith } from '../libp2p-internals/websocket-sockets.ts'
import { SOCKET_CONNECTED, webSocketEndpoint } from './transport-addresses.ts'
import { pingWhenQuiet } from './websocket-pings.ts'
import { RelayUnreachable } from './relay-unreachable.ts'

/** One WebSocket message. Larger values are split. @limit Internal */
// Peers send at most 96 KiB in each.
export const MAX_WEBSOCKET_MESSAGE_BYTES = 1024 * 1024

/** libp2p's WebSocket transport, with a keep-alive. */
export function webSocketTransport(components: WebSocketsComponents): Pick<Transport, 'dial' | 'createListener'> {
  // `listenWith` has its own timeout, which leaves out the time that this process was blocked.
  const stock = webSockets({ inboundHandshakeTimeout: 0 })(components)
  return {
    dial: async (address, options) => await dialWith(stock, address, options, connect, pingWhenQuiet),
    createListener: ({ upgrader }) => listenWith(stock, upgrader, MAX_WEBSOCKET_MESSAGE_BYTES, pingWhenQuiet),
  }
}

/** Dials with `ws`, because Node's own WebSocket can neither be aborted nor say why it failed. */
async function connect(address: Multiaddr, { signal, onProgress }: DialTransportOptions): Promise<WebSocket> {
  signal.throwIfAborted()
  const { url, isSecure, hasPath, servername, family } = webSocketEndpoint(address.toString())!
  const websocket = new WebSocket(url, {
    family,
    ...(servername === undefined ? {} : { servername, headers: { host: servername } }),
    maxPayload: MAX_WEBSOCKET_MESSAGE_BYTES,
    // Encrypted bytes do not compress.
    perMessageDeflate: false,
    finishRequest: (request) => {
      request.once('socket', (socket) => socket.once('connect', () => onProgress?.(new CustomEvent(SOCKET_CONNECTED))))
      request.end()
    },
  })
  websocket.binaryType = 'arraybuffer'
  // A close event follows every error.
  websocket.on('error', () => {})
  try {
    await once(websocket, 'open', { signal })
    return websocket
  } catch (cause) {
    websocket.terminate()
    signal.throwIfAborted()
    // Such addresses lead to a proxy, whose closed port does not prove that the peer is dead.
    const Failure = isSecure || hasPath ? RelayUnreachable : Error
    throw new Failure(`cannot connect to ${url}: ${describeError(cause)}`, { cause })
  }
}
