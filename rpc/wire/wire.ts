import type { Connection, Stream } from '@libp2p/interface'
import { setNewest } from '../../node/async/bounded.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import type { ActorRef, ProtocolError } from '../../node/errors/errors.ts'
import { isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { WindowBudget } from '../flow/window-budget.ts'
import type { Stats } from '../stats/stats.ts'
import { onBytes, sendParts } from '../../node/network/libp2p-internals/fast-path/on-bytes.ts'
import { widenStreamWindow } from '../../node/network/libp2p-internals/stream-window.ts'
import type { LaneWindow } from '../flow/lane-window.ts'
import { FlowLink } from '../flow/link.ts'
import { noteBuffer } from '../../node/system/early-gc.ts'
import { type Stallable, unwatchStall, watchStall } from './frame-timeout.ts'
import type { Violations } from './violations.ts'

/** Peers with a traffic counter. The oldest is evicted first, and restarts at zero. @limit Internal */
export const MAX_PEERS_IN_TRAFFIC = 1_024

/** Counters shared by all wires to one peer. */
export interface PeerTraffic {
  /** Calls so far, in both directions. Streams keep less in flight while this grows. */
  calls: number
  bytesSent: number
  bytesReceived: number
}

/** The byte transport under a frame stream: a libp2p stream, a share of a lane, or memory when an actor calls itself. */
export interface Wire {
  /** False asks the sender to wait for `onDrain` before it sends more. */
  send(bytes: Uint8Array): boolean
  /** Like `send` for several buffers, none of which is kept. Returns `undefined` if that is not possible now. */
  readonly sendParts?: (parts: readonly Uint8Array[], bytes: number) => boolean | undefined
  /** Resolves when the connection has taken all that was sent, or the wire has closed. */
  readonly written?: () => Promise<void>
  /** Returning `false` allows the buffer to be freed. With `isChunkEnd`, the bytes so far must be whole frames. */
  onData: ((bytes: Uint8Array, isChunkEnd?: boolean) => unknown) | undefined
  onDrain: (() => void) | undefined
  /** Called once. Nothing is sent or received afterwards. */
  onClose: ((error: Error | undefined) => void) | undefined
  /**
   * Ends the writing side after what was sent; the remote sees a clean close.
   *
   * @param isFinished whether the peer closes its side without being told
   */
  close(isFinished?: boolean): void
  /** Runs a flush at the end of the event-loop turn, in place of `setImmediate`. */
  readonly defer?: ((flush: () => void) => void) | undefined
  /** Returns a promise while a lane's channels must wait for a rate limit. */
  readonly paced?: () => Promise<void> | undefined
  /** Whether its channel begins with a narrow window. */
  readonly isNarrow?: boolean
  abort(error: Error): void
  /** Resolves when the peer stops sending. After `close`, this means that the peer has read everything. */
  readonly ended: Promise<void>
  /** Reports a protocol violation by the peer. */
  readonly blame?: ((error: ProtocolError) => void) | undefined
  readonly stats?: Stats | undefined
  readonly traffic?: PeerTraffic | undefined
  /** The flow control of the wire's connection. Connections that cannot leave the machine have none. */
  readonly link?: FlowLink | undefined
  /** Only lanes and call streams over libp2p have it. */
  readonly connection?: Connection | undefined
  /** Whether the connection is a unix socket or named pipe. */
  readonly isLocal?: boolean | undefined
  /** Resolves to the connection's relay if that no longer answers. Only relayed connections have it. */
  readonly lostRelay?: (() => Promise<ActorRef | undefined>) | undefined
  /** Raises the transport's own receive window to this many bytes. */
  readonly widen?: (bytes: number) => void
  /** Whether the peer is known to be alive; no timeout ends the wire then. */
  readonly isPeerAlive?: (() => boolean) | undefined
  /** Returns the peer if it is a member whose release cannot read Temporal values. */
  readonly olderPeer?: (() => ActorRef | undefined) | undefined
}

/** The counters and callbacks that a wire reports to. */
export type WireOwner = Pick<
  Wire,
  'blame' | 'stats' | 'traffic' | 'link' | 'connection' | 'isLocal' | 'lostRelay' | 'isPeerAlive' | 'olderPeer'
>

/**
 * Wraps a libp2p stream as a wire.
 *
 * Listeners are attached synchronously. The stream's async iterator is unusable: its queue is unbounded, and it never
 * ends if data and FIN have already arrived.
 */
export function libp2pWire(stream: Stream, owner: WireOwner = {}): Wire {
  const { stats, traffic, isPeerAlive } = owner
  let closed = false
  const ended = Promise.withResolvers<void>()
  let written: Promise<void> | undefined
  const wire: Wire = {
    ended: ended.promise,
    send: (bytes) => {
      if (stats !== undefined) stats.bytesSent += bytes.byteLength
      if (traffic !== undefined) traffic.bytesSent += bytes.byteLength
      // Encryption allocates a second buffer of the same size.
      noteBuffer(2 * bytes.byteLength)
      return stream.send(bytes)
    },
    sendParts: (parts, bytes) => {
      const sent = sendParts(stream, parts, bytes)
      if (stats !== undefined && sent !== undefined) stats.bytesSent += bytes
      if (traffic !== undefined && sent !== undefined) traffic.bytesSent += bytes
      return sent
    },
    written: async () => {
      if (closed || stream.writeBufferLength === 0) return
      written ??= untilIdle(stream).finally(() => {
        written = undefined
      })
      await written
    },
    onData: undefined,
    onDrain: undefined,
    onClose: undefined,
    close: () =>
      void stream.close().then(
        () => {
          if (stream.status !== 'closed') watchStall(halfOpen)
        },
        (error: Error) => stream.abort(error),
      ),
    abort: (error) => stream.abort(error),
    widen: (bytes) => widenStreamWindow(stream, bytes),
    ...owner,
  }
  // Times out a peer that leaves its side open after this side has flushed and closed.
  const halfOpen: Stallable = {
    isPeerAlive,
    onStall: () => stream.abort(new Error('the peer left the stream half open')),
  }
  const finish = (error: Error | undefined): void => {
    if (closed) return
    closed = true
    wire.onClose?.(error)
  }
  onBytes(stream, (bytes) => {
    if (stats !== undefined) stats.bytesReceived += bytes.byteLength
    if (traffic !== undefined) traffic.bytesReceived += bytes.byteLength
    return wire.onData?.(bytes)
  })
  stream.addEventListener('drain', () => wire.onDrain?.())
  stream.addEventListener('close', (event) => {
    unwatchStall(halfOpen)
    ended.resolve()
    finish(event.error)
  })
  stream.addEventListener('remoteCloseWrite', () => {
    ended.resolve()
    finish(undefined)
    wire.close()
  })
  // The peer may have closed the stream before the listeners were attached.
  if (stream.status !== 'open' || stream.remoteWriteStatus === 'closed')
    queueMicrotask(() => {
      finish(new Error('the stream was closed while it was being opened'))
      wire.close()
    })
  return wire
}

async function untilIdle(stream: Stream): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<unknown>()
  stream.addEventListener('idle', resolve)
  stream.addEventListener('close', resolve)
  await promise
  stream.removeEventListener('idle', resolve)
  stream.removeEventListener('close', resolve)
}

/**
 * Creates a connected pair of in-process wires. Each delivery takes a microtask. As with a socket, it runs in the context
 * that has opened the wires, and not in the sender's. Their bytes are not counted.
 */
export function memoryWires(stats?: Stats): [Wire, Wire] {
  const context = new SavedContext()
  const deliver = (event: () => void): void => queueMicrotask(() => context.run(event))
  let open = true
  const make = (other: () => Wire): Wire => ({
    ended: Promise.resolve(),
    send: (bytes) => {
      if (open) deliver(() => other().onData?.(bytes))
      return true
    },
    onData: undefined,
    onDrain: undefined,
    onClose: undefined,
    close: () => shut(undefined),
    abort: (error) => shut(error),
    stats,
  })
  const shut = (error: Error | undefined): void => {
    if (!open) return
    open = false
    deliver(() => {
      left.onClose?.(error)
      right.onClose?.(error)
    })
  }
  const left: Wire = make(() => right)
  const right: Wire = make(() => left)
  return [left, right]
}

/** Creates each peer's {@link WireOwner}. */
export class WireOwners {
  findOlder: (peer: string) => ActorRef | false | undefined = () => undefined
  readonly #violations: Violations
  readonly #stats: Stats
  readonly #isAlive: (peer: string) => boolean
  readonly #newLaneWindow: ((connection: Connection, link: FlowLink) => LaneWindow) | undefined
  readonly #traffic = new Map<string, PeerTraffic>()
  readonly #links = new WeakMap<Connection, FlowLink | undefined>()
  readonly #budget = new WindowBudget()

  constructor(
    violations: Violations,
    stats: Stats,
    isAlive: (peer: string) => boolean = () => false,
    newLaneWindow?: (connection: Connection, link: FlowLink) => LaneWindow,
  ) {
    this.#newLaneWindow = newLaneWindow
    this.#isAlive = isAlive
    this.#violations = violations
    this.#stats = stats
  }

  get traffic(): ReadonlyMap<string, PeerTraffic> {
    return this.#traffic
  }

  /** @param connection the wire's connection; only lanes and call streams need it */
  of(peer: string, connection?: Connection): WireOwner {
    // Every call asks for the peer's release, which does not change during a connection.
    let older: ActorRef | false | undefined
    return {
      blame: (error: ProtocolError) => this.#violations.report(peer, error),
      stats: this.#stats,
      traffic: this.#trafficOf(peer),
      link: connection && this.#linkOf(connection),
      connection,
      isLocal: connection && isUnixSocket(String(connection.remoteAddr)),
      isPeerAlive: () => this.#isAlive(peer),
      olderPeer: () => {
        older ??= this.findOlder(peer)
        return older === false ? undefined : older
      },
    }
  }

  #linkOf(connection: Connection): FlowLink | undefined {
    if (!this.#links.has(connection)) {
      const address = String(connection.remoteAddr)
      const isInMemory = address.startsWith('/memory/') && !isRelayed(address)
      const newWindow = this.#newLaneWindow?.bind(undefined, connection)
      this.#links.set(connection, isInMemory ? undefined : new FlowLink(this.#budget, isUnixSocket(address), newWindow))
    }
    return this.#links.get(connection)
  }

  #trafficOf(peer: string): PeerTraffic {
    let traffic = this.#traffic.get(peer)
    if (traffic !== undefined) return traffic
    traffic = { calls: 0, bytesSent: 0, bytesReceived: 0 }
    setNewest(this.#traffic, peer, traffic, MAX_PEERS_IN_TRAFFIC)
    return traffic
  }
}

function isUnixSocket(address: string): boolean {
  return address.startsWith('/unix/') && !isRelayed(address)
}
