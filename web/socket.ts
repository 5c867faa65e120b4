import type { Logger } from '@libp2p/interface'
import { AbstractMessageStream, type SendResult } from '@libp2p/utils'

/** Unsent bytes in the browser from which senders wait. */
const MAX_BUFFERED_BYTES = 1024 * 1024
/** A gateway confirms only whole messages, and a slow upload must not look like silence. */
const MESSAGE_BYTES = 16 * 1024
/** A WebSocket has no drain event. */
const DRAIN_POLL_MS = 10

/** A browser's WebSocket as a libp2p byte stream. */
export class Socket extends AbstractMessageStream {
  /** Rejects if the socket closes first. */
  readonly opened: Promise<void>
  /** Counts received messages. */
  received = 0
  /** The bytes that were sent since the last of them. */
  unansweredBytes = 0
  readonly #socket: WebSocket
  /** The bytes that were received since the last write. */
  #unconfirmedBytes = 0
  #onText: ((text: string) => void) | undefined
  #drainTimer: ReturnType<typeof setTimeout> | undefined

  constructor(url: string, log: Logger) {
    super({ log, direction: 'outbound' })
    const socket = new WebSocket(url)
    this.#socket = socket
    socket.binaryType = 'arraybuffer'
    socket.addEventListener('message', ({ data }) => {
      this.received += 1
      this.unansweredBytes = 0
      if (typeof data === 'string') this.#onText?.(data)
      else this.#receive(new Uint8Array(data as ArrayBuffer))
    })
    // Browsers do not tell a page why.
    socket.addEventListener('error', () => this.abort(new Error('the WebSocket failed')))
    socket.addEventListener('close', ({ code }) => this.abort(new Error(`the WebSocket closed with code ${code}`)))
    this.opened = new Promise((resolve, reject) => {
      socket.addEventListener('open', () => resolve())
      this.addEventListener('close', ({ error }) => reject(error))
    })
  }

  /** Call it before the socket opens. Rejects if the socket closes first. */
  async firstText(): Promise<string> {
    return await new Promise((resolve, reject) => {
      this.#onText = resolve
      this.opened.catch(reject)
      this.addEventListener('close', ({ error }) => reject(error))
    })
  }

  sendData(data: Parameters<AbstractMessageStream['sendData']>[0]): SendResult {
    const bytes = data.subarray() as Uint8Array<ArrayBuffer>
    for (let at = 0; at < bytes.length && this.#socket.readyState === WebSocket.OPEN; at += MESSAGE_BYTES)
      this.#socket.send(bytes.subarray(at, at + MESSAGE_BYTES))
    this.unansweredBytes += bytes.length
    this.#unconfirmedBytes = 0
    const canSendMore = this.#socket.bufferedAmount < MAX_BUFFERED_BYTES
    if (!canSendMore) this.#awaitDrain()
    return { sentBytes: data.byteLength, canSendMore }
  }

  sendReset(): void {
    clearTimeout(this.#drainTimer)
    this.#socket.close()
  }

  // A WebSocket cannot pause. Stream credit bounds what the gateway sends.
  sendPause(): void {}

  sendResume(): void {}

  async close(): Promise<void> {
    this.abort(new Error('the page closed the WebSocket'))
  }

  /** Confirms a download with empty messages. The gateway's pings wait behind it, so the page would seem silent. */
  #receive(bytes: Uint8Array): void {
    this.#unconfirmedBytes += bytes.length
    this.onData(bytes)
    if (this.#unconfirmedBytes < MESSAGE_BYTES || this.#socket.readyState !== WebSocket.OPEN) return
    this.#unconfirmedBytes = 0
    this.#socket.send(new Uint8Array())
  }

  #awaitDrain(): void {
    this.#drainTimer ??= setTimeout(() => {
      this.#drainTimer = undefined
      if (this.#socket.bufferedAmount < MAX_BUFFERED_BYTES) this.safeDispatchEvent('drain')
      else this.#awaitDrain()
    }, DRAIN_POLL_MS)
  }
}
