import { noteBuffer } from '../../node/system/early-gc.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { splitList } from '../../rpc/codec/skip-value.ts'
import { Encoded } from '../../rpc/codec/value-writer.ts'

/** One encoded message. @limit Topics */
export const MAX_TOPIC_MESSAGE_BYTES = 1024 * 1024
/** The most weight in a batch of several messages, on slow links and on fast ones. */
export const BATCH_WEIGHT = 16 * 1024
export const MAX_BATCH_WEIGHT = 64 * 1024
/** The most weight in one call, unless a single batch has more. Such a call still fits into a lane's frame. */
export const CALL_WEIGHT = 112 * 1024
/** No more batches are sent at once after this many messages, so that readers get their turns in a flood. */
export const BURST_MESSAGES = 2_048

const MESSAGE_OVERHEAD = 16
const BATCH_OVERHEAD = 256
/** A msgpack array starts with this byte and a 16-bit length. */
const ARRAY_16 = 0xdc
const HEADER_BYTES = 3
const ARRAY_OF_ONE = Uint8Array.of(0x91)

/** Consecutive messages of one publisher and topic, as a msgpack array. Only subscribers decode it. */
export type Batch = Uint8Array

export function isBatch(value: unknown): value is Batch {
  if (!(value instanceof Uint8Array) || value.length > MAX_TOPIC_MESSAGE_BYTES + HEADER_BYTES) return false
  return value[0] === ARRAY_16 && countOf(value) > 0 && countOf(value) <= value.length - HEADER_BYTES
}

export function countOf(batch: Batch): number {
  return (batch[1]! << 8) | batch[2]!
}

/** Bytes plus overheads. Queues are limited by weight, so that their limits also hold for tiny messages. */
export function weightOf(batch: Batch): number {
  return weigh(batch.length, countOf(batch))
}

function weigh(bytes: number, count: number): number {
  return BATCH_OVERHEAD + bytes + count * MESSAGE_OVERHEAD
}

/** @throws ProtocolError if the batch is malformed */
export function decodeBatch(batch: Batch): unknown[] {
  noteBuffer(batch.length)
  // One copy for all Buffers is much cheaper than one for each. They then share memory, as those of Node's pool do.
  return (countOf(batch) > 1 ? decode(new Uint8Array(batch), true) : decode(batch)) as unknown[]
}

/** The messages of a batch, by index. */
export type Messages = Pick<unknown[], 'at'>

/**
 * Gives each message as the encoding of `[message]`, to be sent on. Decoding would cost the heap of one copy for each
 * subscriber.
 *
 * @throws ProtocolError if the batch is malformed
 */
export function splitBatch(batch: Batch): Messages {
  const starts = splitList(batch)
  return { at: (i) => new Encoded(Buffer.concat([ARRAY_OF_ONE, batch.subarray(starts[i], starts[i + 1])])) }
}

/** Collects encoded messages into a batch. */
export class BatchWriter {
  readonly #maxWeight: number
  #buffer: Buffer
  #length = HEADER_BYTES
  #count = 0

  /** @param isBusy whether the batch is likely to fill up */
  constructor(isBusy: boolean, maxWeight: number = BATCH_WEIGHT) {
    this.#maxWeight = maxWeight
    this.#buffer = Buffer.allocUnsafeSlow(isBusy ? maxWeight : 64)
  }

  get weight(): number {
    return this.#count === 0 ? 0 : weigh(this.#length, this.#count)
  }

  fits(message: Uint8Array): boolean {
    return weigh(this.#length + message.length, this.#count + 1) <= this.#maxWeight
  }

  add(message: Uint8Array): void {
    const length = this.#length + message.length
    if (length > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(length, Math.min(4 * this.#buffer.length, this.#maxWeight)))
      larger.set(this.#buffer)
      this.#buffer = larger
    }
    this.#buffer.set(message, this.#length)
    this.#length = length
    this.#count += 1
  }

  finish(): Batch {
    let batch = this.#buffer.subarray(0, this.#length)
    // A queued batch must not keep much more memory alive than it weighs.
    if (this.#buffer.length > 1.25 * this.weight) {
      batch = Buffer.allocUnsafeSlow(this.#length)
      this.#buffer.copy(batch)
    }
    noteBuffer(this.#buffer.length)
    batch[0] = ARRAY_16
    batch.writeUInt16BE(this.#count, 1)
    return batch
  }
}
