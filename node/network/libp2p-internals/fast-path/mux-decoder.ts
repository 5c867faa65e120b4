import type { BytesListener } from './on-bytes.ts'
import type { FrameHeader } from './private-fields.ts'

export const HEADER_BYTES = 12
export const DATA = 0
export const WINDOW_UPDATE = 1

/** Receives frames from a {@link MuxDecoder}. */
export interface MuxHandler {
  /**
   * Returns a listener for the frame's bytes as they arrive, or undefined to buffer the whole frame.
   *
   * @throws Error when the frame is too large
   */
  onDataHeader(header: FrameHeader): BytesListener | undefined
  /** Receives a frame without a body, or a fully buffered data frame. */
  onFrame(header: FrameHeader, data: Uint8Array | undefined): void
  /** Receives a header with an unknown yamux version. Must throw. */
  onBadHeader(header: Uint8Array): void
  /** Called after each frame or part of one. False stops decoding. */
  goesOn(): boolean
}

/** Decodes yamux frames from plaintext chunks. Buffers at most one header, or one data frame if the handler asks. */
export class MuxDecoder {
  readonly #handler: MuxHandler
  readonly #header = new Uint8Array(HEADER_BYTES)
  #headerBytes = 0
  /** Bytes still missing from the current data frame. */
  #left = 0
  #frame: FrameHeader | undefined
  /** Set only within a frame. An idle connection would otherwise hold its last stream, and that call's values. */
  #take: BytesListener | undefined
  #lent = false
  #kept: Uint8Array | undefined

  constructor(handler: MuxHandler) {
    this.#handler = handler
  }

  /** Decodes a chunk, and returns the remainder if the handler stopped early. The handler's errors propagate. */
  push(bytes: Uint8Array): Uint8Array | undefined {
    const end = bytes.byteLength
    let at = 0
    while (at < end) {
      if (this.#left > 0) {
        const part = at === 0 && end <= this.#left ? bytes : bytes.subarray(at, Math.min(end, at + this.#left))
        at += part.byteLength
        this.#body(part)
      } else {
        let header = bytes
        let from = at
        if (this.#headerBytes > 0 || end - at < HEADER_BYTES) {
          const part = bytes.subarray(at, at + HEADER_BYTES - this.#headerBytes)
          this.#header.set(part, this.#headerBytes)
          this.#headerBytes += part.byteLength
          at += part.byteLength
          if (this.#headerBytes < HEADER_BYTES) return undefined
          this.#headerBytes = 0
          header = this.#header
          from = 0
        } else {
          at += HEADER_BYTES
        }
        if (header[from] !== 0) this.#handler.onBadHeader(header.subarray(from, from + HEADER_BYTES))
        this.#begin(parseHeader(header, from))
      }
      if (!this.#handler.goesOn()) return bytes.subarray(at)
    }
    return undefined
  }

  /** Whether a listener has retained any bytes pushed since the last call. */
  takeLent(): boolean {
    const lent = this.#lent
    this.#lent = false
    return lent
  }

  /** Removes the undelivered part of the current frame and returns it, re-encoded as the start of a frame. */
  takePartial(): Uint8Array {
    if (this.#frame === undefined || this.#left === 0) {
      const partial = this.#header.slice(0, this.#headerBytes)
      this.#headerBytes = 0
      return partial
    }
    const kept = this.#kept?.subarray(0, this.#kept.byteLength - this.#left) ?? new Uint8Array()
    const partial = new Uint8Array(HEADER_BYTES + kept.byteLength)
    writeHeader(partial, { ...this.#frame, length: kept.byteLength + this.#left })
    partial.set(kept, HEADER_BYTES)
    this.#left = 0
    this.#take = undefined
    this.#kept = undefined
    return partial
  }

  #begin(header: FrameHeader): void {
    if (header.type !== DATA) {
      this.#handler.onFrame(header, undefined)
      return
    }
    const take = this.#handler.onDataHeader(header)
    if (header.length > 0) this.#take = take
    this.#frame = header
    this.#left = header.length
    if (take !== undefined) return
    this.#kept = new Uint8Array(header.length)
    if (header.length === 0) this.#finish()
  }

  #body(part: Uint8Array): void {
    const left = this.#left
    this.#left -= part.byteLength
    if (this.#kept === undefined) {
      const take = this.#take!
      if (this.#left === 0) this.#take = undefined
      if (take(part) !== false) this.#lent = true
      return
    }
    this.#kept.set(part, this.#kept.byteLength - left)
    if (this.#left === 0) this.#finish()
  }

  #finish(): void {
    const data = this.#kept
    this.#kept = undefined
    this.#handler.onFrame(this.#frame!, data)
  }
}

function parseHeader(bytes: Uint8Array, at: number): FrameHeader {
  return {
    type: bytes[at + 1]!,
    flag: (bytes[at + 2]! << 8) | bytes[at + 3]!,
    streamID: uint32(bytes, at + 4),
    length: uint32(bytes, at + 8),
  }
}

function uint32(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}

/** Writes a yamux header at the start of `target`. */
export function writeHeader(target: Uint8Array, { type, flag, streamID, length }: FrameHeader): void {
  target[0] = 0
  target[1] = type
  target[2] = flag >>> 8
  target[3] = flag
  target[4] = streamID >>> 24
  target[5] = streamID >>> 16
  target[6] = streamID >>> 8
  target[7] = streamID
  target[8] = length >>> 24
  target[9] = length >>> 16
  target[10] = length >>> 8
  target[11] = length
}
