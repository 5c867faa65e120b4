import type { Socket } from 'node:net'
import type { SendResult } from '@libp2p/utils'
import type { ByteList } from './fast-path/private-fields.ts'

type OnWritten = (error?: Error | null) => void
type SendMessage = (bytes: Uint8Array, onWritten?: OnWritten) => void

/** Stands in for a TCP connection's `socket` field where each write becomes a message, so that the fast path can run. */
export class FramedSocket {
  readonly #socket: Socket
  readonly #send: SendMessage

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
    this.#send(bytes, onWritten)
    return !this.#socket.writableNeedDrain
  }

  writeAll(data: ByteList): SendResult {
    this.cork()
    for (const part of data) this.#send(part)
    this.uncork()
    return { sentBytes: data.byteLength, canSendMore: !this.#socket.writableNeedDrain }
  }

  cork(): void {
    this.#socket.cork()
  }

  uncork(): void {
    this.#socket.uncork()
  }
}
