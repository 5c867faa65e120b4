import { Fifo } from '../../node/async/fifo.ts'
import { TransientMap } from '../../node/async/transient-map.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { MAX_WINDOW_BYTES } from '../flow/receive-window.ts'
import type { FrameStream } from './frame-stream.ts'
import { PIECE_BYTES } from './protocol.ts'
import type { Wire } from './wire.ts'

/** Open streams and contexts from one actor to another. One more throws. @limit Streams */
export const MAX_OPEN_STREAMS = 65_536
/** The channels of a lane that begin with a full window. Further ones begin with a narrow one. @limit Internal */
export const MAX_WIDE_CHANNELS = 1_024

/**
 * Carries the channels of streams and contexts on their lane, as CHUNK frames.
 *
 * While the lane is blocked, each channel keeps its bytes and they take turns. So the lane's own frames, such as a
 * cancel, pass all data that the connection has not taken yet.
 */
export class Multiplexer {
  readonly lane: Wire
  readonly #frames: FrameStream
  readonly #onEmpty: (() => void) | undefined
  readonly #wires = new TransientMap<number, ChannelWire>()
  readonly #waiting = new Fifo<ChannelWire>()
  readonly #deferred: (() => void)[] = []
  #wide = 0
  #isServing = false
  /** The channel of the chunk that is arriving, unless it has closed. */
  #receiver: ChannelWire | undefined

  /** @param onEmpty called when the last channel has closed, and has sent its bytes */
  constructor(lane: Wire, frames: FrameStream, onEmpty?: () => void) {
    this.lane = lane
    this.#frames = frames
    this.#onEmpty = onEmpty
    // Credits bound the channels, and the call window the calls. If yamux held channels back, calls would wait too.
    lane.widen?.(2 * MAX_WINDOW_BYTES)
  }

  get size(): number {
    return this.#wires.size
  }

  /** Whether a channel may write now. */
  get hasRoom(): boolean {
    return this.#waiting.size === 0 && !this.#frames.isBlocked && this.lane.paced?.() === undefined
  }

  /** Opens the channel of a call. @throws LimitExceeded */
  open(id: number, isNarrow: boolean = this.#wide >= MAX_WIDE_CHANNELS): Wire {
    if (this.size >= MAX_OPEN_STREAMS || this.#wires.has(id) || (!isNarrow && this.#wide >= MAX_WIDE_CHANNELS))
      throw new LimitExceeded(
        'MAX_OPEN_STREAMS',
        `${this.size} streams to one actor are open: end or leave some of them`,
      )
    const wire = new ChannelWire(this, id, isNarrow)
    this.#wires.set(id, wire)
    if (!isNarrow) this.#wide += 1
    return wire
  }

  /** Frees a wide window at once, because the peer may reuse it before the channel's last bytes have left. */
  stopReceiving(wire: ChannelWire): void {
    if (!wire.isNarrow) this.#wide -= 1
  }

  forget(wire: ChannelWire): void {
    this.#wires.delete(wire.id)
    this.#waiting.remove(wire)
    if (this.#receiver === wire) this.#receiver = undefined
    if (this.size === 0) this.#onEmpty?.()
  }

  /** Writes a chunk, and keeps none of its parts. An empty one closes the channel at the peer. */
  write(id: number, parts: readonly Uint8Array[] = [], bytes = 0): void {
    this.#frames.sendChunk(id, parts, bytes)
  }

  /** Gives a channel a turn once the lane has room. */
  wait(wire: ChannelWire): void {
    this.#waiting.push(wire)
    if (!this.#isServing) void this.#serve()
  }

  /** Runs all channels' flushes in one callback at the end of the turn, so that they share a write. */
  readonly defer = (flush: () => void): void => {
    if (this.#deferred.push(flush) > 1) return
    setImmediate(() => {
      for (const one of this.#deferred) one()
      this.#deferred.length = 0
    })
  }

  /** Handles a CHUNK frame. Late chunks of a closed channel are dropped. */
  onChunk(id: number, bytes: number): void {
    this.#receiver = this.#wires.get(id)
    if (bytes > 0) this.#frames.expectChunk(bytes)
    else this.#receiver?.cut(undefined)
  }

  /** Passes on a part of the chunk. Returns true if the channel has kept the bytes. */
  onChunkBytes(bytes: Uint8Array, isLast: boolean): boolean {
    return this.#receiver?.onData?.(bytes, isLast) === true
  }

  /** Writes all waiting bytes, even if the lane is blocked. Call this before closing the lane. */
  flush(): void {
    while (this.#waiting.size > 0) this.#waiting.shift()!.takeTurn()
  }

  /** Closes all channels, because the lane has closed. */
  cut(error: Error | undefined): void {
    for (const wire of this.#wires.values()) wire.cut(error)
  }

  /** Each drain lets waiting calls and replies go first, and then a piece of data, so that neither starves. */
  async #serve(): Promise<void> {
    const frames = this.#frames
    this.#isServing = true
    while (this.#waiting.size > 0) {
      await frames.nextDrain()
      await this.lane.paced?.()
      const until = frames.bytesSent + frames.queuedBytes + PIECE_BYTES
      while (this.#waiting.size > 0 && frames.bytesSent + frames.queuedBytes < until) this.#waiting.shift()!.takeTurn()
    }
    this.#isServing = false
  }
}

/** One channel's wire on a lane. */
class ChannelWire implements Wire {
  onData: Wire['onData']
  onDrain: Wire['onDrain']
  onClose: Wire['onClose']
  readonly id: number
  readonly isNarrow: boolean
  readonly ended: Wire['ended']
  readonly defer: Wire['defer']
  readonly blame: Wire['blame']
  readonly stats: Wire['stats']
  readonly traffic: Wire['traffic']
  readonly link: Wire['link']
  readonly #multiplexer: Multiplexer
  /** The batches that wait for a turn. */
  #unsent: Uint8Array[] | undefined
  #state: 'open' | 'finished' | 'left' | 'closed' = 'open'

  constructor(multiplexer: Multiplexer, id: number, isNarrow: boolean) {
    const { lane } = multiplexer
    this.#multiplexer = multiplexer
    this.id = id
    this.isNarrow = isNarrow
    this.defer = multiplexer.defer
    this.ended = lane.ended
    this.blame = lane.blame
    this.stats = lane.stats
    this.traffic = lane.traffic
    this.link = lane.link
  }

  /** The lane times out a stalled chunk. */
  isPeerAlive(): boolean {
    return true
  }

  send(bytes: Uint8Array): boolean {
    const hasRoom = this.sendParts([bytes], bytes.byteLength)
    if (hasRoom !== undefined) return hasRoom
    this.#unsent ??= []
    this.#unsent.push(bytes)
    this.#multiplexer.wait(this)
    return false
  }

  sendParts(parts: readonly Uint8Array[], bytes: number): boolean | undefined {
    const multiplexer = this.#multiplexer
    if (this.#state !== 'open') return true
    if (!multiplexer.hasRoom) return undefined
    multiplexer.write(this.id, parts, bytes)
    if (multiplexer.hasRoom) return true
    multiplexer.wait(this)
    return false
  }

  close(isFinished = false): void {
    if (this.#state !== 'open') return
    this.#state = isFinished ? 'finished' : 'left'
    if (isFinished) this.#multiplexer.stopReceiving(this)
    if (this.#unsent === undefined) this.takeTurn()
  }

  abort(): void {
    this.#unsent = undefined
    this.close()
  }

  /** Writes what has waited. */
  takeTurn(): void {
    for (const bytes of this.#unsent ?? []) this.#multiplexer.write(this.id, [bytes], bytes.byteLength)
    this.#unsent = undefined
    if (this.#state === 'open') return this.onDrain?.()
    if (this.#state === 'left') this.#multiplexer.write(this.id)
    this.cut(undefined)
  }

  /** Closes without a word to the peer. */
  cut(error: Error | undefined): void {
    if (this.#state === 'closed') return
    const wasOpen = this.#state === 'open'
    if (this.#state !== 'finished') this.#multiplexer.stopReceiving(this)
    this.#state = 'closed'
    this.#unsent = undefined
    this.#multiplexer.forget(this)
    if (wasOpen) this.onClose?.(error)
  }
}
