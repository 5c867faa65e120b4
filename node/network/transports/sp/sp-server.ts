import { once } from 'node:events'
import { createServer, isIPv6, type Server, type Socket } from 'node:net'
import { MAX_PATH_BYTES, removeIfStale } from '../../../files/socket-files.ts'
import { LoopTimer } from '../../../scopes/loop-timer.ts'
import { HANDSHAKE_TIMEOUT_MS } from '../../libp2p-internals/inbound-handshakes.ts'
import type { SpEndpoint } from '../transport-addresses.ts'
import { SpPipe, type SpPipeOptions } from './sp-pipe.ts'

/** Connections to one nanomsg socket. @limit Internal */
// Further ones are closed.
const MAX_SP_PIPES = 4_096

export interface SpServerOptions extends Omit<SpPipeOptions, 'isIpc'> {
  /** Called for each peer that has sent the right header. */
  readonly onPipe: (pipe: SpPipe) => void
  /** Called when a peer is disconnected for breaking the protocol. */
  readonly onViolation?: (error: Error) => void
}

export interface SpServer {
  readonly netServer: Server
  /** The bound port; undefined for IPC. */
  readonly port: number | undefined
  /** Closes all pipes, and removes the socket file. */
  close(): Promise<void>
}

/** Accepts nanomsg pipes. It replaces a socket file that a killed process has left. */
export async function listenSp(endpoint: SpEndpoint, options: SpServerOptions): Promise<SpServer> {
  const isIpc = 'path' in endpoint
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    const pipe = new SpPipe(socket, { ...options, isIpc })
    const timer = new LoopTimer(HANDSHAKE_TIMEOUT_MS, () => socket.destroy()).unref()
    sockets.add(socket)
    socket.once('close', () => {
      timer.stop()
      sockets.delete(socket)
      if (socket.errored !== null && !('code' in socket.errored)) options.onViolation?.(socket.errored)
    })
    pipe.onOpen = () => {
      timer.stop()
      options.onPipe(pipe)
    }
  })
  server.maxConnections = MAX_SP_PIPES
  const place = netOptionsOf(endpoint)
  if (isIpc) await removeIfStale(endpoint.path)
  await once(server.listen({ ...place, exclusive: true, ipv6Only: !isIpc && isIPv6(endpoint.host) }), 'listening')
  // A failed accept, as when descriptors run out, must not end the process.
  server.on('error', () => {})
  const address = server.address()
  return {
    netServer: server,
    port: typeof address === 'string' ? undefined : address?.port,
    close: async () => {
      for (const socket of sockets) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}

/** The options of `node:net` for an endpoint. On Windows, IPC is a named pipe. */
export function netOptionsOf(endpoint: SpEndpoint): SpEndpoint {
  if (!('path' in endpoint)) return endpoint
  if (process.platform === 'win32') return { path: `\\\\.\\pipe\\${endpoint.path}` }
  if (Buffer.byteLength(endpoint.path) <= MAX_PATH_BYTES) return endpoint
  throw new Error(`a socket's path has at most ${MAX_PATH_BYTES} bytes: choose a shorter one`)
}
