import type { Socket } from 'node:net'
import type { SendResult } from '@libp2p/utils'
import type { ByteList } from './fast-path/private-fields.ts'
import { release } from './fast-path/release.ts'

/** Corked writes are joined into messages of up to this size, which fits a stream's piece. @limit Internal */
const MAX_JOINED_BYTES = 96 * 1024

type OnWritten = (error?: Error | null) => void
type SendMessage = (bytes: Uint8Array, onWritten?: OnWritten) => void

/** Stands in for a TCP connection's `socket` field where writes become messages, so that the fast path can run. */
export class FramedSocket {
  readonly #socket: Socket
  readonly #send: SendMessage
  /** Set while corked. A message for each part of a Noise frame would cost the receiver two more copies. */
  #parts: Uint8Array[] | undefined
  #partBytes = 0

  /** @param send writes one message to `socket`, synchronously */
  constructor(socket: Socket, send: SendMessage) {
    this.#socket = socket
    this.#send = send
  }

  /** The socket that carries the messages. */
  get raw(): Socket {
    return this.#socket
  }

  get localAddress(): string | undefined {
    return this.#socket.localAddress
  }

  /** The fast path raises the high-water mark in it. */
  get _writableState(): unknown {
    return (this.#socket as { _writableState?: unknown })._writableState
  }

  write(bytes: Uint8Array, onWritten?: OnWritten): boolean {
    if (this.#parts === undefined) this.#send(bytes, onWritten)
    else {
      if (this.#partBytes + bytes.byteLength > MAX_JOINED_BYTES) this.#sendParts()
      this.#parts.push(bytes)
      this.#partBytes += bytes.byteLength
      if (onWritten !== undefined) this.#sendParts(onWritten)
    }
    return !this.#socket.writableNeedDrain
  }

  writeAll(data: ByteList): SendResult {
    this.cork()
    for (const part of data) this.write(part)
    this.uncork()
    return { sentBytes: data.byteLength, canSendMore: !this.#socket.writableNeedDrain }
  }

  cork(): void {
    this.#parts = []
  }

  uncork(): void {
    this.#sendParts()
    this.#parts = undefined
  }

  #sendParts(onWritten?: OnWritten): void {
    if (this.#partBytes === 0) return
    const message = Buffer.concat(this.#parts!.splice(0), this.#partBytes)
    this.#partBytes = 0
    this.#send(message, (error) => {
      if (!error) release(message)
      onWritten?.(error)
    })
  }
}
