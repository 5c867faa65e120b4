import type { Socket } from 'node:net'
import { AbstractMessageStream, type SendResult } from '@libp2p/utils'
import type { WebSocket } from 'ws'
import { silentLogger } from '../../node/network/libp2p-logger.ts'
import { FrameSplitter } from './frame-splitter.ts'
import type { InputTurns } from './input-turns.ts'

/** The parts of a smaller write are joined into one message. Those of a larger one may be shared by many pages. */
const JOINED_BYTES = 8 * 1024
/** A page notices only whole messages, and must not take a slow download for silence. */
const MESSAGE_BYTES = 16 * 1024
const GOING_AWAY = 1001

/** The server's side of a page's WebSocket, as a libp2p byte stream. */
export class PageSocket extends AbstractMessageStream {
  /** Set by each sign of life. The owner clears it. */
  wasHeard = true
  readonly #websocket: WebSocket
  readonly #socket: Socket
  readonly #splitter = new FrameSplitter()
  /** The frames of each message that waits for its user's turn. */
  readonly #unread: Iterator<Buffer, undefined>[] = []
  /** The bytes that were received since the last write. */
  #unconfirmedBytes = 0

  constructor(websocket: WebSocket, socket: Socket, turns: InputTurns) {
    super({ log: silentLogger, direction: 'inbound', maxMessageSize: MESSAGE_BYTES })
    this.#websocket = websocket
    this.#socket = socket
    websocket.on('message', (message: Buffer) => {
      this.#confirm(message.length)
      this.#unread.push(this.#splitter.split(message))
      turns.read(this)
      this.#controlFlow()
    })
    websocket.on('error', (error) => this.abort(error))
    websocket.on('close', () => this.onTransportClosed())
    socket.on('data', () => {
      this.wasHeard = true
      this.#controlFlow()
    })
    socket.on('drain', () => {
      this.wasHeard ||= websocket.isPaused
      this.#controlFlow()
      this.safeDispatchEvent('drain')
    })
  }

  readFrame(): boolean {
    if (this.#unread.length === 0 || this.status !== 'open') return false
    const { value: frame } = this.#unread[0]!.next()
    if (frame !== undefined) this.onData(frame)
    else this.#unread.shift()
    if (this.#unread.length === 0) this.#controlFlow()
    return true
  }

  /** A browser answers by itself, even for a hidden tab whose timers wait. */
  ping(): void {
    this.#websocket.ping()
  }

  sendData(data: Parameters<AbstractMessageStream['sendData']>[0]): SendResult {
    this.#unconfirmedBytes = 0
    if (data.byteLength <= JOINED_BYTES) this.#websocket.send(data.subarray())
    else for (const part of data) this.#websocket.send(part)
    return { sentBytes: data.byteLength, canSendMore: !this.#socket.writableNeedDrain }
  }

  sendReset(): void {
    this.#websocket.terminate()
  }

  // The multiplexer never pauses.
  sendPause(): void {}

  sendResume(): void {}

  /** Begins to close, after all that was written. */
  async close(): Promise<void> {
    this.#websocket.close(GOING_AWAY)
  }

  /** Confirms an upload with empty messages. The page's pings wait behind it, so the server would seem silent. */
  #confirm(bytes: number): void {
    this.#unconfirmedBytes += bytes
    if (this.#unconfirmedBytes < MESSAGE_BYTES) return
    this.#unconfirmedBytes = 0
    this.#websocket.send(Buffer.alloc(0))
  }

  /** Pings are answered without flow control, so a page that does not read is not read either. */
  #controlFlow(): void {
    if (this.#unread.length > 0 || this.#socket.writableNeedDrain) this.#websocket.pause()
    else if (this.#websocket.isPaused) this.#websocket.resume()
  }
}
