/** A yamux header has a version, a type, 2 bytes of flags, 4 of the stream's id, and 4 of a length. */
const HEADER_BYTES = 12
const [TYPE_AT, FLAGS_AT, LENGTH_AT] = [1, 2, 8]
const DATA = 0
/** SYN and ACK belong to the first piece of a frame, and FIN and RST to the last. */
const OPENING_FLAGS = 0b0011
const PIECE_BYTES = 16 * 1024

/**
 * Cuts a page's input into small yamux frames that mean the same. Yamux itself would buffer a frame of up to 16 MiB before
 * it checks its window, and then handle all of it without a pause.
 */
export class FrameSplitter {
  readonly #header = Buffer.alloc(HEADER_BYTES)
  #headerBytes = 0;

  /** Yields whole frames. Finish one message before the next. */
  *split(message: Buffer): Generator<Buffer, undefined> {
    const header = this.#header
    for (let at = 0; at < message.length;) {
      const copied = message.copy(header, this.#headerBytes, at)
      at += copied
      this.#headerBytes += copied
      if (this.#headerBytes < HEADER_BYTES) return

      const left = header[TYPE_AT] === DATA ? header.readUInt32BE(LENGTH_AT) : 0
      const piece = message.subarray(at, at + Math.min(left, PIECE_BYTES))
      const frame = Buffer.concat([header, piece])
      at += piece.length
      if (piece.length === left) this.#headerBytes = 0
      else divide(frame, header, piece.length)
      yield frame
    }
  }
}

/** Turns two copies of a header into those of a frame's first bytes, and of its rest. */
function divide(first: Buffer, rest: Buffer, bytes: number): void {
  const flags = rest.readUInt16BE(FLAGS_AT)
  first.writeUInt16BE(flags & OPENING_FLAGS, FLAGS_AT)
  first.writeUInt32BE(bytes, LENGTH_AT)
  rest.writeUInt16BE(flags & ~OPENING_FLAGS, FLAGS_AT)
  rest.writeUInt32BE(rest.readUInt32BE(LENGTH_AT) - bytes, LENGTH_AT)
}
