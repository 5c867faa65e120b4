import { ProtocolError } from '../../node/errors/errors.ts'
import { AssemblyBudget, type Reserve } from './assembly-budget.ts'
import type { EncodedFailure } from '../codec/error-codec.ts'
import type { HeapAccount } from '../codec/heap-budget.ts'
import { MAX_FIELDS_BYTES } from '../wire/call-frame.ts'
import { MAX_WINDOW_BYTES, NARROW_WINDOW, ReceiveWindow, WIDE_WINDOW } from '../flow/receive-window.ts'
import type { FlowLink } from '../flow/link.ts'
import { SendGate } from '../flow/send-gate.ts'
import { checkReadable } from '../wire/check-readable.ts'
import type { BytesFrame } from '../wire/bytes-frame.ts'
import { type FrameHandler, FrameStream } from '../wire/frame-stream.ts'
import { ItemReceiver } from './item-receiver.ts'
import { ItemSender } from './item-sender.ts'
import {
  BROKEN,
  type CallKind,
  CREDIT,
  END,
  HELLO,
  ITEM,
  ITEMS,
  MAX_LANE_BYTES,
  PART_DATA,
  PART_RESULT,
  parseStreamFrame,
  PIECE,
  PING,
  PONG,
  RECLAIM,
  RETURN,
  STARTED,
} from '../wire/protocol.ts'
import type { CountedStream, Stats, StreamOf } from '../stats/stats.ts'
import { StreamCut } from './stream-cut.ts'
import { transferable } from '../codec/transferable.ts'
import type { Wire } from '../wire/wire.ts'

/** A channel's events other than items. */
export interface ChannelEvents {
  /** Identifies the stream's call and part. Called once, on the accepting side. */
  onHello?(id: number, part: number): void
  onStarted?(value: unknown): void
  /** The peer will send no more items. */
  onEnd?(): void
  /** The stream has closed. `error` is undefined if both sides ended normally. */
  readonly onClose?: ((error: Error | undefined) => void) | undefined
}

/**
 * Sends items in both directions over a call's wire, with credit-based flow control.
 *
 * The sender spends item and byte credits, and the receiver grants more as items are consumed. The window bounds the
 * receiver's queue. The stream is never paused, so a slow consumer does not block the connection's other streams.
 *
 * Reads and sends never throw the transport's errors. Those become the cause of a {@link StreamCut}.
 */
export class Channel implements CountedStream, FrameHandler {
  /** Called if the peer or the transport ends the stream early. Reads and sends throw the error that it returns. */
  onCut: ((cut: StreamCut) => Error) | undefined
  /** The stream's call, for inspection. */
  of: StreamOf | undefined
  readonly maxHeapBytes: number | undefined
  readonly #frames: FrameStream
  readonly #events: ChannelEvents
  readonly #stats: Stats | undefined
  readonly since = performance.now()
  readonly #link: FlowLink | undefined
  readonly #gate: SendGate
  readonly #window: ReceiveWindow
  readonly #sender: ItemSender
  readonly #receiver: ItemReceiver
  #sendEnded = false
  /** Whether END was sent. This lags `#sendEnded` while a large item is being sent. */
  #endSent = false
  #failure: Error | undefined
  #closed = false
  /** Whether this side has called {@link close}. */
  #left = false
  /** Whether sends were given up. No END can follow a part of an item, so the channel closes without one. */
  #hasGivenUp = false
  #helloReceived = false

  /**
   * @param reserve the memory budget for the peer's large items
   * @param isCallee whether this side has accepted the channel
   */
  constructor(
    wire: Wire,
    events: ChannelEvents = {},
    reserve: Reserve = new AssemblyBudget().of(''),
    isCallee: boolean = events.onHello !== undefined,
  ) {
    const initial = wire.isNarrow === true ? NARROW_WINDOW : WIDE_WINDOW
    this.#events = events
    this.#stats = wire.stats
    this.#stats?.streamOpened(this)
    // Only the side that opens a stream gets a value outside of items, in STARTED.
    this.maxHeapBytes = isCallee ? MAX_FIELDS_BYTES : undefined
    this.#frames = new FrameStream(wire, this, 'turn', MAX_WINDOW_BYTES)
    this.#link = wire.link
    this.#gate = new SendGate(this.#frames, wire, () => this.#sender.resume())
    this.#sender = new ItemSender(this.#frames, this.#gate, this, initial)
    this.#window = new ReceiveWindow(
      wire.link,
      (items, bytes) => {
        // The transport renews its window only when half of it is used.
        if (this.#window.hasGrown) wire.widen?.(2 * MAX_WINDOW_BYTES)
        this.#sendNow([CREDIT, items, bytes])
      },
      () => this.#sendNow([RECLAIM]),
      initial,
    )
    this.#receiver = new ItemReceiver(this.#window, reserve, this.#frames)
  }

  /** Counts the items that are read towards a served call. */
  chargeTo(account: HeapAccount | undefined): void {
    this.#receiver.account = account
  }

  get credit(): { readonly items: number; readonly bytes: number } {
    return this.#sender.credit
  }

  get hasEndedSending(): boolean {
    return this.#sendEnded
  }

  get queued(): number {
    return this.#receiver.queued
  }

  get itemsReceived(): number {
    return this.#receiver.received
  }

  get itemsSent(): number {
    return this.#sender.sent
  }

  get bytesReceived(): number {
    return this.#frames.bytesReceived
  }

  get bytesSent(): number {
    return this.#frames.bytesSent
  }

  /** Sends the opener's first frame, which identifies the call and part. */
  hello(id: number, part = PART_DATA): void {
    this.#frames.send([HELLO, id, part, this.#link !== undefined])
    if (part === PART_RESULT) this.#window.expectLargeValue()
  }

  /** Begins a channel on a lane. Its CALL stands for HELLO, and for the END of a caller that only reads. */
  beginOnLane(kind: CallKind, role: StreamOf['role'], adapts = false): void {
    if (adapts) this.#link?.accept(this.#gate)
    if (kind !== 'stream') return
    if (role === 'callee') return this.#receiver.onEnd(0, false)
    this.#sendEnded = true
    this.#endSent = true
  }

  started(value: unknown): void {
    const frame = [STARTED, transferable(value, 'started value')]
    checkReadable(this.#frames, frame)
    this.#frames.send(frame)
  }

  /**
   * Sends one item. Returns a promise only if the caller must wait for credits, buffer space or an event-loop turn.
   *
   * @throws Cancelled if the current scope is cancelled while waiting for credits or buffer space
   */
  send(value: unknown): Promise<void> | undefined {
    return this.#sender.send(value)
  }

  /** Like {@link send} for the output of `encodeItem`. */
  sendEncoded(body: Uint8Array): Promise<void> | undefined {
    return this.#sender.sendEncoded(body)
  }

  /** Like {@link sendEncoded} for a call's arguments or outcome. It measures whether the next may stay on the lane. */
  async sendValue(body: Uint8Array): Promise<void> {
    const stopTiming = body.byteLength <= MAX_LANE_BYTES ? this.#link?.laneWindow?.startTiming('stream') : undefined
    await this.sendEncoded(body)
    void stopTiming?.(this.#frames.written())
  }

  /**
   * Ends the sending side.
   *
   * @param failed an error follows on the lane; remote readers wait until it is passed to their `abort`
   */
  end(failed = false): void {
    this.#end(() => (failed ? [END, this.#sender.sent, true] : [END, this.#sender.sent]))
  }

  /** Like {@link end} for a peer that reads no more. Waiting sends fail, and the peer's items still arrive. */
  stopSending(): void {
    if (!this.#sender.isBusy) return this.end()
    this.#hasGivenUp = true
    this.#sendEnded = true
    this.#endSent = true
    this.#link?.withdraw(this.#gate)
    this.#sender.close()
    this.#closeWhenDone()
  }

  /** Ends the sending side with an error, which remote readers throw. */
  break(failure: EncodedFailure): void {
    this.#end(() => [BROKEN, failure, this.#sender.sent])
  }

  /** The next item if one is there already. */
  takeQueued(): IteratorResult<unknown, undefined> | undefined {
    return this.#receiver.takeQueued()
  }

  /** Returns the next item. A cancel point. Throws if the stream broke. */
  next(): IteratorResult<unknown, undefined> | Promise<IteratorResult<unknown, undefined>> {
    return this.#receiver.next()
  }

  /** Ends everything at once; waiting sends and reads reject with the error. */
  abort(error: Error): void {
    this.#failure ??= error
    this.#receiver.fail(error)
    this.#frames.abort(error)
  }

  /** Drops what is queued and takes no more items: for a consumer that left. */
  close(): void {
    this.#left = true
    this.#receiver.drop()
    this.#frames.close()
  }

  #end(frame: () => unknown[]): void {
    if (this.#sendEnded || this.#closed) return
    this.#sendEnded = true
    this.#sender.finish(() => {
      this.#endSent = true
      this.#link?.withdraw(this.#gate)
      this.#frames.sendControl(frame())
      this.#frames.flush()
      this.#closeWhenDone()
    })
  }

  /** A turn can read up to 2 MiB from the socket, and the peer would stall if the frame waited for its end. */
  #sendNow(frame: unknown): void {
    this.#frames.send(frame)
    this.#frames.flush()
  }

  /** @throws the error that has closed the channel */
  assertOpen(): void {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#closed || this.#hasGivenUp) throw new ProtocolError('the other side has left the stream')
  }

  /** Queues the frames that carry values, without decoding them. */
  onBytes(bytes: Uint8Array, start: number, end: number): boolean {
    if (end - start < 3 || bytes[start]! >> 4 !== 0x9) return false
    const type = bytes[start + 1]
    const count = type === ITEM ? 1 : type === ITEMS ? shortListLength(bytes, start + 2, end) : 0
    if (count > 0) this.#receiver.onEncoded(count, bytes, start, end)
    else if (type === BROKEN) {
      this.#receiver.onBroken(bytes, start, end)
      this.#onEnd()
    } else return false
    return true
  }

  onBytesFrame({ type, bytes }: BytesFrame, size: number): void {
    if (type === ITEM) this.#receiver.onItem(bytes, size)
    else this.#receiver.onPiece(bytes, undefined, size)
  }

  onViolation(error: Error): void {
    this.#failure ??= error
  }

  onFrame(decoded: unknown, bytes: number): void {
    const frame = parseStreamFrame(decoded)
    switch (frame.type) {
      case ITEM:
      case ITEMS:
      case BROKEN:
        throw new ProtocolError(`a stream frame of type ${frame.type} has the wrong shape`)
      case PIECE:
        this.#receiver.onPiece(frame.piece, frame.total, bytes)
        return
      case CREDIT:
        this.#sender.addCredits(frame.items, frame.bytes, this.#link?.negotiated === true)
        return
      case RECLAIM: {
        const unused = this.#sender.returnCredits()
        if (unused !== undefined) this.#sendNow([RETURN, ...unused])
        return
      }
      case RETURN:
        this.#window.onReturn(frame.items, frame.bytes)
        return
      case PING:
        if (this.#link === undefined) throw new ProtocolError('received a PING that was not negotiated')
        this.#link.onPing(frame.targetMs)
        this.#sendNow([PONG])
        return
      case PONG:
        if (this.#link?.onPong(this.#gate) !== true) throw new ProtocolError('received a PONG without a PING')
        this.#closeWhenDone()
        return
      case END:
        this.#receiver.onEnd(frame.count, frame.failed)
        this.#onEnd()
        return
      case STARTED:
        this.#events.onStarted?.(frame.value)
        return
      default:
        if (this.#helloReceived || this.#events.onHello === undefined)
          throw new ProtocolError('received an unexpected HELLO')
        this.#helloReceived = true
        if (frame.adapts) this.#link?.accept(this.#gate)
        this.#events.onHello(frame.id, frame.part)
    }
  }

  #onEnd(): void {
    this.#events.onEnd?.()
    this.#closeWhenDone()
  }

  #closeWhenDone(): void {
    if (!this.#endSent || !this.#receiver.ended) return
    // The last bytes count as in flight until their PONG, which comes before the peer closes its side.
    if (this.#link?.awaitsPong(this.#gate) !== true) this.#frames.close(!this.#hasGivenUp)
  }

  onClose(cause: Error | undefined): void {
    this.#closed = true
    this.#stats?.streamClosed(this)
    if (!this.#left && !(this.#endSent && this.#receiver.ended)) this.#failure ??= this.#cut(cause)
    if (!this.#receiver.ended) {
      this.#failure ??= new ProtocolError('the stream was left before its end')
      this.#receiver.fail(this.#failure)
    }
    this.#sender.close()
    this.#link?.leave(this.#gate)
    this.#events.onClose?.(this.#failure)
  }

  #cut(cause: Error | undefined): Error {
    const how = this.#receiver.ended ? 'the other side has left the stream' : 'the stream was cut before its end'
    const cut = new StreamCut(how, cause && { cause })
    return this.onCut?.(cut) ?? cut
  }
}

/** The length of the msgpack array at an offset. Returns 0 for any other value, and from 65,536 items. */
function shortListLength(bytes: Uint8Array, at: number, end: number): number {
  const token = bytes[at]!
  if (token >> 4 === 0x9) return token - 0x90
  return token === 0xdc && at + 2 < end ? (bytes[at + 1]! << 8) | bytes[at + 2]! : 0
}
