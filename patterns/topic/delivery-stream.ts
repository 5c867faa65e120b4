// A busy link delivers on a stream of its own. Unlike a call, it does not copy batches, and it needs no reply.
import { ProtocolError } from '../../node/errors/errors.ts'
import { encodeInPlace } from '../../rpc/codec/codec.ts'
import { BYTES_HEAD, bytesHead, MIN_PLAIN_BYTES } from '../../rpc/wire/bytes-frame.ts'
import { FrameStream } from '../../rpc/wire/frame-stream.ts'
import { HEADER_BYTES } from '../../rpc/wire/frame-writer.ts'
import { ITEM, MAX_PIECE_BYTES } from '../../rpc/wire/protocol.ts'
import type { Wire } from '../../rpc/wire/wire.ts'
import type { Delivery } from './messages.ts'

export const TOPIC_PROTOCOL = '/greenroom/topic/1'
/** Bytes of the batches that may precede their deliveries. It is above any sender's window. */
const MAX_AHEAD_BYTES = 2 * 1024 * 1024
const POST = 0
const REQUEST = 1

/** Whether all batches fit into frames. Larger ones need a call. */
export function fitsStream(deliveries: readonly Delivery[]): boolean {
  return deliveries.every((delivery) => delivery[6].every(([, { length }]) => length <= MAX_PIECE_BYTES - BYTES_HEAD))
}

/** The sending end. It has no flow control, because its link bounds what is unconfirmed. */
export class DeliveryStream {
  readonly #wire: Wire
  readonly #frames: FrameStream
  #parts: Uint8Array[] = []
  #reply: PromiseWithResolvers<unknown> | undefined
  #isRetired = false

  constructor(wire: Wire) {
    this.#wire = wire
    this.#frames = new FrameStream(wire, {
      onFrame: (receipts) => {
        this.#reply?.resolve(receipts)
        this.#reply = undefined
        if (this.#isRetired) this.retire()
      },
      onClose: (error) => this.#reply?.reject(error ?? new Error('the topic stream was closed')),
    })
  }

  get isOpen(): boolean {
    return !this.#isRetired && !this.#frames.closed
  }

  /** Sends a delivery that gets no receipt. */
  post(delivery: Delivery): void {
    this.#send(POST, [delivery])
  }

  /** Sends deliveries and returns their receipts. Only one request may be under way. */
  request(deliveries: readonly Delivery[]): Promise<unknown> {
    this.#send(REQUEST, deliveries)
    this.#reply = Promise.withResolvers()
    return this.#reply.promise
  }

  /** Closes the stream once no reply is due. */
  retire(): void {
    this.#isRetired = true
    if (this.#reply === undefined) this.#frames.close()
  }

  abort(error: Error): void {
    this.#frames.abort(error)
  }

  #send(type: number, deliveries: readonly Delivery[]): void {
    const parts = this.#parts
    if (parts.length === 0) queueMicrotask(() => this.#flush())
    const rest = deliveries.map((delivery) => {
      const batches = delivery[6].map((numbered) => {
        const [position, batch] = numbered
        if (batch.length < MIN_PLAIN_BYTES) return numbered
        parts.push(frameStart(bytesHead(ITEM, batch.length, true), batch.length), batch)
        return [position]
      })
      return (delivery as readonly unknown[]).with(6, batches)
    })
    parts.push(frameStart(encodeInPlace([type, rest]), 0))
  }

  #flush(): void {
    const parts = this.#parts
    this.#parts = []
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    try {
      if (this.#wire.sendParts?.(parts, bytes) === undefined) this.#wire.send(Buffer.concat(parts))
    } catch (error) {
      this.abort(error as Error)
    }
  }
}

/** The length prefix and first bytes of a frame that goes on for `more` bytes. */
function frameStart(bytes: Uint8Array, more: number): Uint8Array {
  const start = Buffer.allocUnsafe(HEADER_BYTES + bytes.length)
  start.writeUInt32BE(bytes.length + more)
  start.set(bytes, HEADER_BYTES)
  return start
}

/** Serves the receiving end. @param deliver checks the deliveries, and takes them in the order of its calls */
export function receiveDeliveries(wire: Wire, deliver: (deliveries: unknown) => Promise<unknown>): void {
  let ahead: Uint8Array[] = []
  let aheadBytes = 0
  const keep = (batch: unknown): void => {
    if (batch instanceof Uint8Array) aheadBytes += Math.max(batch.length, MIN_PLAIN_BYTES)
    if (!(batch instanceof Uint8Array) || aheadBytes > MAX_AHEAD_BYTES)
      throw new ProtocolError('a topic stream has sent a malformed batch, or too many')
    ahead.push(batch)
  }
  const answer = async (type: unknown, deliveries: unknown): Promise<void> => {
    try {
      const receipts = await deliver(deliveries)
      if (type === REQUEST) frames.send(receipts)
    } catch (error) {
      frames.abort(error as Error)
    }
  }
  const frames = new FrameStream(wire, {
    onBytesFrame: ({ bytes }) => keep(bytes),
    onFrame: (frame) => {
      const [type, body] = listOf(frame)
      if (type === ITEM) return keep(body)
      let next = 0
      for (const delivery of listOf(body))
        for (const numbered of listOf(listOf(delivery)[6])) listOf(numbered)[1] ??= ahead[next++]
      ahead = []
      aheadBytes = 0
      void answer(type, body)
    },
    onClose: () => {},
  })
  // A request that exceeds the transport's window is copied, and takes several round trips.
  wire.widen?.(MAX_AHEAD_BYTES)
}

function listOf(value: unknown): unknown[] {
  if (Array.isArray(value)) return value
  throw new ProtocolError('a topic stream has sent a malformed frame')
}
