import { release } from '../../node/network/libp2p-internals/fast-path/release.ts'
import { noteBuffer } from '../../node/system/early-gc.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import type { Reserve } from './assembly-budget.ts'
import { decode } from '../codec/codec.ts'
import { WINDOW_BYTES, WINDOW_ITEMS } from './item-sender.ts'
import { ITEM, MAX_PIECE_BYTES, MAX_VALUE_BYTES, PIECE_BYTES, parseStreamFrame } from '../wire/protocol.ts'
import { streamWaitQueue } from '../queues/wait-queue.ts'

/** A partly received large item. */
interface Assembly {
  readonly total: number
  /** Pieces received before memory for the whole item was granted. */
  pieces: Uint8Array[]
  whole: Uint8Array | undefined
  received: number
  /** Bytes of credit that the pieces cost so far. */
  cost: number
  release: (() => void) | undefined
}

/** The part of a channel that its receiver uses. */
export interface ReceiverOwner {
  grant(items: number, bytes: number): void
  /** Memory for a large item. */
  reserve: Reserve
  /** The peer broke the protocol. */
  fail(error: Error): void
}

/**
 * The receiving half of a channel. It queues up to a window of items and grants credits as they are consumed.
 *
 * A large item arrives in pieces. Credits beyond its first window are granted only once a reader waits for it and the
 * peer's budget covers it, so unread items hold none of the budget.
 */
export class ItemReceiver {
  readonly #owner: ReceiverOwner
  readonly #readers = streamWaitQueue('reads wait on one stream')
  #values: unknown[] = []
  /** Byte credits returned for each item. The last item of a batch returns those of the whole frame. */
  #costs: number[] = []
  #head = 0
  #queuedBytes = 0
  #received = 0
  #takenItems = 0
  #takenBytes = 0
  #assembly: Assembly | undefined
  /** Frees the budget of the queued large item. There is at most one. */
  #release: (() => void) | undefined
  #ended = false
  #endedBecause: Error | undefined
  #awaitsFailure = false

  constructor(owner: ReceiverOwner) {
    this.#owner = owner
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
      if (this.#readers.length > 0) this.#demand()
      return
    }
    assembly.whole.set(piece, assembly.received)
    assembly.received += piece.byteLength
    release(piece)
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
    this.#readers.wakeAll()
  }

  /** Makes readers throw the error after the queued items. */
  fail(error: Error): void {
    this.#endedBecause ??= error
    this.#forgetAssembly()
    this.#readers.wakeAll()
  }

  /** Discards the queued items. */
  drop(): void {
    this.#values = []
    this.#costs = []
    this.#head = 0
    this.#forgetAssembly()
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
    const under = this.#values.length - this.#head + pieces + this.#takenItems
    if (this.#ended || under + items > WINDOW_ITEMS || this.#queuedBytes + this.#takenBytes > WINDOW_BYTES)
      throw new ProtocolError('an item was sent without credit')
    if (items > 0 && pieces > 0) throw new ProtocolError('an item came inside another one')
    this.#received += items
    this.#queuedBytes += bytes
  }

  #taken(bytes: number): void {
    // A large item is assembled only when the queue is empty, so it is always taken first.
    this.#release?.()
    this.#queuedBytes -= bytes
    this.#giveBack(1, bytes)
    if (this.#readers.length > 0) this.#demand()
  }

  /** Batches credits until half of the window's items or a quarter of its bytes are consumed. */
  #giveBack(items: number, bytes: number): void {
    this.#takenItems += items
    this.#takenBytes += bytes
    if (this.#ended || (this.#takenItems < WINDOW_ITEMS / 2 && this.#takenBytes < WINDOW_BYTES / 4)) return
    const [takenItems, takenBytes] = [this.#takenItems, this.#takenBytes]
    this.#takenItems = 0
    this.#takenBytes = 0
    this.#owner.grant(takenItems, takenBytes)
  }

  /** Reserves memory for the partly received item, because a reader waits for it. */
  #demand(): void {
    const assembly = this.#assembly
    const queued = this.#values.length - this.#head
    if (assembly === undefined || assembly.release !== undefined || queued > 0) return
    let granted = false
    const release = this.#owner.reserve(assembly.total, () => {
      granted = true
      // After a synchronous grant, assemble below, once `release` is stored.
      if (assembly.release !== undefined) this.#assemble(assembly)
    })
    assembly.release = release
    if (granted) this.#assemble(assembly)
  }

  #assemble(assembly: Assembly): void {
    if (this.#assembly !== assembly) return
    noteBuffer(assembly.total)
    const whole = new Uint8Array(assembly.total)
    let at = 0
    for (const piece of assembly.pieces) {
      whole.set(piece, at)
      at += piece.byteLength
      release(piece)
    }
    assembly.whole = whole
    assembly.pieces = []
    this.#queuedBytes -= assembly.cost
    this.#giveBack(0, assembly.cost)
    try {
      this.#complete(assembly)
    } catch (error) {
      this.#owner.fail(error as Error)
    }
  }

  #complete(assembly: Assembly): void {
    if (assembly.received < assembly.total || assembly.whole === undefined) return
    // Decoding copies a value's bytes twice.
    noteBuffer(2 * assembly.total)
    const frame = parseStreamFrame(decode(assembly.whole))
    release(assembly.whole)
    if (frame.type !== ITEM) throw new ProtocolError('the reassembled pieces are not an ITEM frame')
    this.#assembly = undefined
    this.#release = () => {
      this.#release = undefined
      assembly.release?.()
    }
    this.#values.push(frame.value)
    this.#costs.push(0)
    this.#readers.wake()
  }

  #forgetAssembly(): void {
    this.#assembly?.release?.()
    this.#assembly = undefined
  }
}
