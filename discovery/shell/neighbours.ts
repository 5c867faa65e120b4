import type { Stream } from '@libp2p/interface'
import type { ProtocolError } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { FrameStream } from '../../rpc/wire/frame-stream.ts'
import { negotiate } from '../../rpc/caller/open-stream.ts'
import { libp2pWire } from '../../rpc/wire/wire.ts'
import type { Registry } from '../core/registry/registry.ts'
import type { DiscoveryTraffic } from './traffic.ts'
import { withClock } from './message-clock.ts'

/** Carries the version: a peer that speaks another one is refused by libp2p's protocol negotiation. */
export const DISCOVERY_PROTOCOL = '/greenroom/discovery/1'
/** The same protocol for a stream opened in advance. Its opener becomes a neighbour with its first message. */
export const EARLY_PROTOCOL = '/greenroom/discovery-early/1'

/** Maximum streams per neighbour: one opened by each side, and a replacement for each. @limit Protocol */
export const MAX_NEIGHBOUR_STREAMS = 4

export interface NeighbourEvents {
  /** A future child has opened its stream. */
  onEarly(peer: string): void
  onConnected(peer: string): void
  /** A further stream is up, perhaps over another connection. */
  onStream(peer: string): void
  onDisconnected(peer: string): void
  /** `bytes` is the size of the message on the wire or in the heap, whichever is larger. */
  onMessage(peer: string, message: unknown, bytes: number): void
  /** The peer sent an invalid frame. */
  onViolation(peer: string, error: ProtocolError): void
}

/** A stream to the parent, opened before discovery has started. */
export interface EarlyStream {
  readonly peer: string
  /** Undefined when it could not be opened. */
  readonly stream: Promise<Stream | undefined>
}

/** Timeout for opening a stream on a better connection. */
const MOVE_MS = 5_000

/** Opens a stream to the parent, which sends nothing until this actor does. Waits while the parent is busy. */
export function openEarly(network: Network, peer: string, addresses: readonly string[]): EarlyStream {
  // This process does not outlive its parent.
  network.liveness.assumeAlive(peer)
  const open = async (): Promise<Stream> =>
    await negotiate(await network.reach(peer, addresses), EARLY_PROTOCOL, () => true)
  return { peer, stream: open().catch(() => undefined) }
}

async function openStream(
  network: Network,
  peer: string,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<Stream> {
  const connection = await network.connect(peer, addresses, signal)
  return await connection.newStream(DISCOVERY_PROTOCOL, { signal })
}

/**
 * The long-lived streams to neighbours.
 *
 * If both sides open a stream at once, the link lasts as long as either does. Messages go on the stream that received
 * last, because the other may lead to an old address.
 */
export class Neighbours {
  readonly #network: Network
  readonly #events: NeighbourEvents
  readonly #traffic: DiscoveryTraffic
  readonly #streams = new Map<string, Set<FrameStream>>()
  readonly #opening = new Map<string, Promise<void>>()
  readonly #openedHere = new WeakSet<FrameStream>()

  #early: EarlyStream | undefined

  constructor(network: Network, traffic: DiscoveryTraffic, events: NeighbourEvents, early?: EarlyStream) {
    this.#early = early
    this.#traffic = traffic
    this.#network = network
    this.#events = events
  }

  /** Accepts inbound streams. */
  async listen(): Promise<void> {
    await this.#network.handle(DISCOVERY_PROTOCOL, (stream, peer) => this.#add(stream, peer))
    await this.#network.handle(EARLY_PROTOCOL, (stream, peer) => {
      this.#add(stream, peer, true)
      this.#events.onEarly(peer)
    })
    this.#network.duplicates.moveBy([DISCOVERY_PROTOCOL, EARLY_PROTOCOL], ({ remotePeer }) =>
      this.#move(remotePeer.toString()),
    )
  }

  /** Connects and opens a stream unless there is one. @throws Error when the dial fails */
  async open(peer: string, addresses: readonly string[], withinMs: number): Promise<void> {
    if (this.#streams.has(peer)) return
    const dial = (): Promise<void> => this.#dial(peer, addresses, withinMs).finally(() => this.#opening.delete(peer))
    await this.#opening.getOrInsertComputed(peer, dial)
  }

  /** Drops the message if there is no stream. The core is notified of the disconnect. */
  send(peer: string, message: unknown): void {
    const streams = this.#streams.get(peer) ?? []
    for (const stream of streams instanceof Set && streams.size > 1 ? [...streams].toReversed() : streams) {
      if (stream.closed) continue
      try {
        this.#traffic.neighbourSentBytes += stream.send(withClock(message))
        this.#traffic.neighbourSent += 1
      } catch (error) {
        // The neighbour is not reading. Aborting causes a redial.
        stream.abort(error as Error)
      }
      return
    }
  }

  /** Closes the streams to a peer, not the connection. */
  drop(peer: string): void {
    for (const stream of this.#streams.get(peer) ?? []) stream.abort(new Error('the peer is no longer a neighbour'))
  }

  close(): void {
    for (const streams of this.#streams.values()) for (const stream of streams) stream.close()
  }

  async #dial(peer: string, addresses: readonly string[], withinMs: number): Promise<void> {
    const open = async (signal: AbortSignal): Promise<Stream> =>
      await openStream(this.#network, peer, addresses, signal)
    const early = this.#early?.peer === peer ? await this.#early.stream : undefined
    this.#early = undefined
    const isOpen = early?.status === 'open'
    this.#add(isOpen ? early : await withLoopTimeout(withinMs, open), peer)
  }

  /** Moves outbound streams to the best current connection. */
  async #move(peer: string): Promise<void> {
    await this.#opening.get(peer)?.catch(() => {})
    const streams = this.#streams.get(peer) ?? new Set()
    const former = [...streams].filter((stream) => this.#openedHere.has(stream))
    if (former.length === 0) return
    const open = (signal: AbortSignal) => openStream(this.#network, peer, [], signal)
    // On failure, keep the old streams.
    const opened = await withLoopTimeout(MOVE_MS, open).catch(() => undefined)
    if (opened === undefined) return
    if (!former.some((stream) => streams.has(stream)))
      return opened.abort(new Error('the peer is no longer a neighbour'))
    if (this.#add(opened, peer).closed) return
    for (const stream of former) {
      streams.delete(stream)
      // Half-close, so that messages in flight still arrive before the peer closes its side.
      stream.closeWriting()
    }
  }

  /** @param isEarly if true, the peer becomes a neighbour only with its first message */
  #add(libp2pStream: Stream, peer: string, isEarly = false): FrameStream {
    let streams: Set<FrameStream> | undefined
    const wire = libp2pWire(libp2pStream, {
      blame: (error) => this.#events.onViolation(peer, error),
      isPeerAlive: () => this.#network.liveness.isAlive(peer),
    })
    const stream: FrameStream = new FrameStream(wire, {
      onFrame: (frame, bytes, heapBytes) => {
        if (streams === undefined && !this.#hasRoom(stream, peer)) return
        this.#traffic.neighbourReceived += 1
        this.#traffic.neighbourReceivedBytes += bytes
        if (streams !== undefined && streams.size > 1 && streams.delete(stream)) streams.add(stream)
        this.#events.onMessage(peer, frame, Math.max(bytes, heapBytes))
        // Link after the first message, so the core already knows that this is a child and starts no sync.
        if (!stream.closed) streams ??= this.#join(stream, peer)
      },
      onClose: () => {
        if (streams?.delete(stream) !== true || streams.size > 0 || this.#streams.get(peer) !== streams) return
        this.#streams.delete(peer)
        this.#events.onDisconnected(peer)
      },
    })
    if (libp2pStream.direction === 'outbound') this.#openedHere.add(stream)
    if (!isEarly && this.#hasRoom(stream, peer)) streams = this.#join(stream, peer)
    return stream
  }

  /** Aborts the stream if the peer is at its limit. */
  #hasRoom(stream: FrameStream, peer: string): boolean {
    const { size } = this.#streams.get(peer) ?? new Set()
    if (size >= MAX_NEIGHBOUR_STREAMS) stream.abort(new Error(`${size} streams of one neighbour are open`))
    return !stream.closed
  }

  /** Adds the stream to the peer's set and returns the set. */
  #join(stream: FrameStream, peer: string): Set<FrameStream> {
    const streams = this.#streams.getOrInsert(peer, new Set())
    streams.add(stream)
    if (streams.size > 1) this.#events.onStream(peer)
    else this.#events.onConnected(peer)
    return streams
  }
}

/** Registers neighbours with gossipsub once they are known to be roots. Only roots gossip. */
export class GossipNeighbours {
  readonly #network: Network
  readonly #registry: Registry
  /** Neighbours whose records have not arrived yet. */
  readonly #waiting = new Set<string>()

  constructor(network: Network, registry: Registry) {
    this.#network = network
    this.#registry = registry
  }

  /** Call when a connection or stream to the neighbour opens. */
  expect(peerId: string): void {
    this.#waiting.add(peerId)
    this.check(peerId)
  }

  /** Call when the neighbour's record may have arrived. */
  check(peerId: string): void {
    if (!this.#waiting.has(peerId)) return
    const known = this.#registry.stored(peerId)
    if (known === undefined) return
    this.#waiting.delete(peerId)
    if (known.record.parent === undefined) this.#network.introduce(peerId)
  }

  forget(peerId: string): void {
    this.#waiting.delete(peerId)
  }
}
