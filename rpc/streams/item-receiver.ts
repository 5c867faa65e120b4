import { ProtocolError } from '../../node/errors/errors.ts'
import type { Reserve } from './assembly-budget.ts'
import { decode } from '../codec/codec.ts'
import { decodeFailure } from '../codec/error-codec.ts'
import { type HeapAccount, HeapMeter } from '../codec/heap-budget.ts'
import { EncodedFrames } from './encoded-frames.ts'
import { ItemBuffer } from './item-buffer.ts'
import { type ReceiveWindow, WINDOW_ITEMS } from '../flow/receive-window.ts'
import { BROKEN, ITEM, ITEMS, MAX_VALUE_BYTES, parseStreamFrame, PIECE_BYTES } from '../wire/protocol.ts'
import type { FrameStream } from '../wire/frame-stream.ts'
import { streamWaitQueue } from '../../node/async/wait-queue.ts'

/** In the queue, this stands for an item whose frame is not decoded yet. */
const ENCODED = Symbol('encoded')

/** A partly received large item. */
interface Assembly {
  readonly total: number
  /** Pieces received before memory for the whole item was granted. */
  pieces: Uint8Array[]
  whole: ItemBuffer | undefined
  received: number
  /** Bytes of credit that the pieces cost so far. */
  cost: number
  release: (() => void) | undefined
}

/**
 * The receiving half of a channel. It queues up to a window of items and grants credits as they are consumed.
 *
 * A large item arrives in pieces. Credits beyond the current window are granted only once a reader waits for it and the
 * peer's budget covers it, so unread items hold none of the budget.
 *
 * Items stay encoded until they are read. So the window bounds their memory, and a refused call decodes none.
 */
export class ItemReceiver {
  /** Counts the latest item while the call that has read it may still hold it. */
  account: HeapAccount | undefined
  readonly #reserve: Reserve
  readonly #frames: FrameStream
  readonly #encoded = new EncodedFrames()
  readonly #window: ReceiveWindow
  readonly #readers = streamWaitQueue()
  #values: unknown[] = []
  /** Byte credits returned for each item. Those of a batch move from its first item to its last when it is decoded. */
  #costs: number[] = []
  #head = 0
  #queuedBytes = 0
  #received = 0
  #assembly: Assembly | undefined
  /** Frees the budget of the queued large item. There is at most one. */
  #release: (() => void) | undefined
  #ended = false
  #endedBecause: Error | undefined
  #awaitsFailure = false
  /** The size of the BROKEN frame that follows the items, or 0. */
  #brokenBytes = 0
  #heldBytes = 0

  /**
   * @param reserve memory for large items
   * @param frames is aborted if a frame turns out to be malformed or too large. Readers throw that error.
   */
  constructor(window: ReceiveWindow, reserve: Reserve, frames: FrameStream) {
    this.#frames = frames
    this.#window = window
    this.#reserve = reserve
  }

  /** Items so far. */
  get received(): number {
    return this.#received
  }

  /** Items that wait to be taken. */
  get queued(): number {
    return this.#values.length - this.#head
  }

  /** Whether the peer has ended its side. */
  get ended(): boolean {
    return this.#ended
  }

  /** The next item if one is there. */
  takeQueued(): IteratorResult<unknown, undefined> | undefined {
    const at = this.#head
    if (at === this.#values.length) return undefined
    const queued = this.#values[at]
    if ((queued === ENCODED || queued instanceof ItemBuffer) && !this.#decodeItems(at)) return undefined
    const value = this.#values[at]
    const cost = this.#costs[at]!
    this.#head = at + 1
    if (this.#head === this.#values.length) {
      this.#values = []
      this.#costs = []
      this.#head = 0
    } else if (this.#head >= WINDOW_ITEMS && this.#head * 2 >= this.#values.length) {
      // A slow consumer's queue never empties.
      this.#values = this.#values.slice(this.#head)
      this.#costs = this.#costs.slice(this.#head)
      this.#head = 0
    } else this.#values[at] = undefined
    this.#taken(cost)
    return { done: false, value }
  }

  /** Returns the next item. A cancel point. Throws if the stream broke. */
  next(): IteratorResult<unknown, undefined> | Promise<IteratorResult<unknown, undefined>> {
    return this.#take() ?? this.#takeLater()
  }

  onItem(value: unknown, bytes: number): void {
    this.#admit(1, bytes)
    this.#values.push(value)
    this.#costs.push(bytes)
    this.#readers.wake()
  }

  /** Copies an ITEM frame, or an ITEMS frame of `count` items. */
  onEncoded(count: number, source: Uint8Array, start: number, end: number): void {
    this.#admit(count, end - start)
    this.#encoded.push(source, start, end)
    for (let i = 0; i < count; i++) {
      this.#values.push(ENCODED)
      this.#costs.push(i === 0 ? end - start : 0)
    }
    this.#readers.wake(count)
  }

  /** Copies a BROKEN frame. Readers throw its error after the queued items. */
  onBroken(source: Uint8Array, start: number, end: number): void {
    if (this.#ended) throw new ProtocolError('the stream ended twice')
    this.onEnd(this.#received, true)
    this.#encoded.push(source, start, end)
    this.#brokenBytes = end - start
  }

  /** @param total the item's size, sent with the first piece @throws ProtocolError if the sizes do not match */
  onPiece(piece: Uint8Array, total: number | undefined, bytes: number): void {
    const overdraft = this.#window.initial.bytes
    if (this.#assembly === undefined) {
      if (total === undefined || total <= overdraft || total > MAX_VALUE_BYTES)
        throw new ProtocolError(`an item in pieces has ${total ?? 'an unknown number of'} bytes`)
      this.#admit(1, bytes)
      this.#assembly = { total, pieces: [], whole: undefined, received: 0, cost: 0, release: undefined }
    } else {
      if (total !== undefined) throw new ProtocolError('an item in pieces began inside another one')
      this.#admit(0, bytes)
    }
    const assembly = this.#assembly
    const due = Math.min(PIECE_BYTES, assembly.total - assembly.received)
    if (piece.byteLength > due || piece.byteLength < Math.min(due, overdraft))
      throw new ProtocolError(`received a piece of ${piece.byteLength} bytes, expected ${due}`)
    if (assembly.whole === undefined) {
      assembly.pieces.push(piece)
      assembly.cost += bytes
      assembly.received += piece.byteLength
      if (assembly.received === assembly.total) this.#completeInWindow(assembly)
      else if (this.#readers.length > 0) this.#demand()
      return
    }
    assembly.received += piece.byteLength
    assembly.whole.add(piece)
    this.#queuedBytes -= bytes
    this.#giveBack(0, bytes)
    this.#complete(assembly)
  }

  /** @param awaitsFailure readers must wait for an error, which is passed to {@link fail} */
  onEnd(count: number, awaitsFailure: boolean): void {
    if (count !== this.#received) throw new ProtocolError(`${count} items were sent and ${this.#received} arrived`)
    if (this.#assembly !== undefined) throw new ProtocolError('the stream ended inside an item')
    this.#ended = true
    this.#awaitsFailure = awaitsFailure
    this.#closeWindow()
    this.#readers.wakeAll()
  }

  /** Makes readers throw the error after the queued items. */
  fail(error: Error): void {
    this.#endedBecause ??= error
    this.#forgetAssembly()
    this.#closeWindow()
    this.#readers.wakeAll()
  }

  /** Discards the queued items. */
  drop(): void {
    this.#values = []
    this.#costs = []
    this.#head = 0
    // The error that follows the items goes with them.
    if (this.#brokenBytes > 0) this.#endedBecause ??= new ProtocolError('the stream was left before its error')
    this.#brokenBytes = 0
    this.#encoded.clear()
    this.#forgetAssembly()
    this.#queuedBytes = 0
    this.#closeWindow()
    this.#release?.()
  }

  #take(): IteratorResult<unknown, undefined> | undefined {
    const item = this.takeQueued()
    if (item !== undefined) return item
    if (this.#brokenBytes > 0) this.#decodeFailure()
    if (this.#endedBecause !== undefined) throw this.#endedBecause
    if (this.#ended && !this.#awaitsFailure) return { done: true, value: undefined }
    return undefined
  }

  async #takeLater(): Promise<IteratorResult<unknown, undefined>> {
    this.#hold(0)
    for (;;) {
      const turn = this.#readers.wait()
      this.#demand()
      await turn
      const result = this.#take()
      if (result !== undefined) return result
    }
  }

  /** Puts a frame's items in their places in the queue. Returns false if that has ended the stream. */
  #decodeItems(at: number): boolean {
    const values = this.#values
    const queued = values[at]
    const meter = this.#meter()
    try {
      if (queued instanceof ItemBuffer) values[at] = queued.finish(meter)
      else {
        const bytes = this.#costs[at]!
        const frame = parseStreamFrame(decode(this.#encoded.shift(bytes), false, meter))
        if (frame.type === ITEM) values[at] = frame.value
        else if (frame.type === ITEMS) {
          for (let i = 0; i < frame.values.length; i++) values[at + i] = frame.values[i]
          this.#costs[at] = 0
          this.#costs[at + frame.values.length - 1] = bytes
        }
      }
    } catch (error) {
      this.#giveUp(error as Error)
      return false
    }
    this.#hold(meter.used)
    return true
  }

  #decodeFailure(): void {
    const meter = this.#meter()
    try {
      const frame = parseStreamFrame(decode(this.#encoded.shift(this.#brokenBytes), false, meter))
      if (frame.type !== BROKEN || frame.count !== this.#received)
        throw new ProtocolError(`a stream broke after ${this.#received} items, and named another number`)
      this.#brokenBytes = 0
      this.#endedBecause = decodeFailure(frame.failure, meter)
      this.#hold(meter.used)
    } catch (error) {
      this.#giveUp(error as Error)
    }
  }

  #giveUp(error: Error): void {
    this.#endedBecause = error
    this.drop()
    this.#readers.wakeAll()
    this.#frames.refuse(error)
  }

  /** A reader that asks for the next item is done with the last one. */
  #meter(): HeapMeter {
    this.#hold(0)
    return this.account?.meter() ?? new HeapMeter()
  }

  #hold(bytes: number): void {
    this.account?.hold(bytes - this.#heldBytes)
    this.#heldBytes = bytes
  }

  #admit(items: number, bytes: number): void {
    const pieces = this.#assembly === undefined ? 0 : 1
    if (this.#ended || !this.#window.covers(this.queued + pieces + items, this.#queuedBytes))
      throw new ProtocolError('an item was sent without credit')
    if (items > 0 && pieces > 0) throw new ProtocolError('an item came inside another one')
    this.#received += items
    this.#queuedBytes += bytes
  }

  #taken(bytes: number): void {
    // Memory is reserved only when the queue is empty, so that item is always taken first.
    this.#release?.()
    this.#queuedBytes -= bytes
    this.#giveBack(1, bytes)
    if (this.#readers.length > 0) this.#demand()
  }

  #giveBack(items: number, bytes: number): void {
    const assembly = this.#assembly
    if (this.#ended || this.#endedBecause !== undefined) this.#closeWindow()
    else this.#window.take(items, bytes, assembly?.whole === undefined ? 0 : assembly.total - assembly.received)
  }

  #closeWindow(): void {
    this.#window.close(this.queued, this.#queuedBytes)
  }

  /** Reserves memory for the partly received item, because a reader waits for it. */
  #demand(): void {
    const assembly = this.#assembly
    if (assembly === undefined || assembly.release !== undefined || this.queued > 0) return
    let granted = false
    const release = this.#reserve(assembly.total, () => {
      granted = true
      // After a synchronous grant, assemble below, once `release` is stored.
      if (assembly.release !== undefined) this.#assemble(assembly)
    })
    assembly.release = release
    if (granted) this.#assemble(assembly)
  }

  #assemble(assembly: Assembly): void {
    if (this.#assembly !== assembly) return
    assembly.whole = new ItemBuffer(assembly.total, assembly.pieces)
    assembly.pieces = []
    this.#queuedBytes -= assembly.cost
    this.#giveBack(0, assembly.cost)
  }

  #complete(assembly: Assembly): void {
    if (assembly.received < assembly.total || assembly.whole === undefined) return
    this.#assembly = undefined
    this.#release = () => {
      this.#release = undefined
      assembly.release?.()
    }
    this.#values.push(assembly.whole)
    this.#costs.push(0)
    this.#readers.wake()
  }

  /** Queues a large item that arrived before memory was reserved for it. It keeps its credit, like a small item. */
  #completeInWindow(assembly: Assembly): void {
    this.#values.push(new ItemBuffer(assembly.total, assembly.pieces))
    this.#costs.push(assembly.cost)
    this.#assembly = undefined
    assembly.release?.()
    this.#readers.wake()
  }

  #forgetAssembly(): void {
    const assembly = this.#assembly
    if (assembly === undefined) return
    this.#assembly = undefined
    if (assembly.whole === undefined) this.#queuedBytes -= assembly.cost
    assembly.release?.()
  }
}
