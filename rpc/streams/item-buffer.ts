import { ProtocolError } from '../../node/errors/errors.ts'
import { release } from '../../node/network/libp2p-internals/fast-path/release.ts'
import { decode } from '../codec/codec.ts'
import type { HeapMeter } from '../codec/heap-budget.ts'
import { ITEM, parseStreamFrame } from '../wire/protocol.ts'
import { withTrailingBytes } from './trailing-bytes.ts'

/**
 * Joins the pieces of a large ITEM frame. If the item, result or last argument is a Buffer or Uint8Array, the pieces go
 * straight into it, which saves a copy and half of the memory.
 */
export class ItemBuffer {
  readonly #bytes: Uint8Array
  /** The decoded frame, if `#bytes` is its last value. */
  readonly #frame: unknown
  #missing: number

  /** @param pieces those that have arrived, at least the first */
  constructor(total: number, pieces: readonly Uint8Array[]) {
    const trailing = withTrailingBytes(pieces[0]!, total)
    this.#bytes = trailing?.bytes ?? new Uint8Array(total)
    this.#frame = trailing?.frame
    this.#missing = total
    for (const piece of pieces) this.add(piece)
  }

  /** Copies the next piece and frees it. */
  add(piece: Uint8Array): void {
    const at = this.#bytes.byteLength - this.#missing
    if (at < 0) this.#bytes.set(piece.subarray(-at))
    else this.#bytes.set(piece, at)
    this.#missing -= piece.byteLength
    release(piece)
  }

  /** Returns the item after the last piece. @throws ProtocolError if the pieces are not an ITEM frame, LimitExceeded */
  finish(meter?: HeapMeter): unknown {
    const frame = parseStreamFrame(this.#frame ?? this.#decode(meter))
    if (frame.type !== ITEM) throw new ProtocolError('the reassembled pieces are not an ITEM frame')
    return frame.value
  }

  #decode(meter: HeapMeter | undefined): unknown {
    const frame = decode(this.#bytes, false, meter)
    release(this.#bytes)
    return frame
  }
}
