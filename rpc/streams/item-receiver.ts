import { ProtocolError } from '../../node/errors/errors.ts'
import type { Reserve } from './assembly-budget.ts'
import { ItemBuffer } from './item-buffer.ts'
import { type ReceiveWindow, WINDOW_ITEMS } from '../flow/receive-window.ts'
import { MAX_PIECE_BYTES, MAX_VALUE_BYTES, PIECE_BYTES } from '../wire/protocol.ts'
import { streamWaitQueue } from '../queues/wait-queue.ts'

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
 */
export class ItemReceiver {
  readonly #reserve: Reserve
  readonly #window: ReceiveWindow
  readonly #readers = streamWaitQueue('reads wait on one stream')
  #values: unknown[] = []
  /** Byte credits returned for each item. The last item of a batch returns those of the whole frame. */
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

  /** @param reserve memory for large items */
  constructor(window: ReceiveWindow, reserve: Reserve) {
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

  onItems(values: readonly unknown[], bytes: number): void {
    this.#admit(values.length, bytes)
    for (const value of values) {
      this.#values.push(value)
      this.#costs.push(0)
    }
    this.#costs[this.#costs.length - 1] = bytes
    this.#readers.wake(values.length)
  }

  /** @param total the item's size, sent with the first piece @throws ProtocolError if the sizes do not match */
  onPiece(piece: Uint8Array, total: number | undefined, bytes: number): void {
    if (this.#assembly === undefined) {
      if (total === undefined || total <= MAX_PIECE_BYTES || total > MAX_VALUE_BYTES)
        throw new ProtocolError(`an item in pieces has ${total ?? 'an unknown number of'} bytes`)
      this.#admit(1, bytes)
      this.#assembly = { total, pieces: [], whole: undefined, received: 0, cost: 0, release: undefined }
    } else {
      if (total !== undefined) throw new ProtocolError('an item in pieces began inside another one')
      this.#admit(0, bytes)
    }
    const assembly = this.#assembly
    const due = Math.min(PIECE_BYTES, assembly.total - assembly.received)
    if (piece.byteLength !== due)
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
    this.#forgetAssembly()
    this.#queuedBytes = 0
    this.#closeWindow()
    this.#release?.()
  }

  #take(): IteratorResult<unknown, undefined> | undefined {
    const item = this.takeQueued()
    if (item !== undefined) return item
    if (this.#endedBecause !== undefined) throw this.#endedBecause
    if (this.#ended && !this.#awaitsFailure) return { done: true, value: undefined }
    return undefined
  }

  async #takeLater(): Promise<IteratorResult<unknown, undefined>> {
    for (;;) {
      const turn = this.#readers.wait()
      this.#demand()
      await turn
      const result = this.#take()
      if (result !== undefined) return result
    }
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
    const queued = this.#values.length - this.#head
    if (assembly === undefined || assembly.release !== undefined || queued > 0) return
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
    const value = assembly.whole.finish()
    this.#assembly = undefined
    this.#release = () => {
      this.#release = undefined
      assembly.release?.()
    }
    this.#values.push(value)
    this.#costs.push(0)
    this.#readers.wake()
  }

  /** Queues a large item that arrived before memory was reserved for it. It keeps its credit, like a small item. */
  #completeInWindow(assembly: Assembly): void {
    this.#values.push(new ItemBuffer(assembly.total, assembly.pieces).finish())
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
