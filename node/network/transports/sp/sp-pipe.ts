import type { Socket } from 'node:net'

/** The numbers of a scalability protocol and of its counterpart. */
const SP_PROTOCOLS = {
  PAIR0: { own: 0x10, peer: 0x10 },
  PUB: { own: 0x20, peer: 0x21 },
  REP: { own: 0x31, peer: 0x30 },
} as const

export interface SpPipeOptions {
  readonly protocol: keyof typeof SP_PROTOCOLS
  /** The IPC mapping puts a type byte before each length. */
  readonly isIpc: boolean
  /** A longer message closes the pipe before it is read. */
  readonly maxBytes: number
}

const LENGTH_BYTES = 8
const IPC_MESSAGE = 1
/** Bytes up to which copying a body is cheaper than a second write. */
const JOIN_UP_TO_BYTES = 16 * 1024

/**
 * One connection in nanomsg's TCP or IPC mapping: a header from each side, then messages with a 64-bit length. A
 * violation destroys the socket with an error.
 */
export class SpPipe {
  readonly socket: Socket
  /** Called when the peer's header has arrived. */
  onOpen: (() => void) | undefined
  onMessage: ((message: Buffer) => void) | undefined
  readonly #options: SpPipeOptions
  readonly #prefixBytes: number
  #expecting: 'header' | 'length' | 'body' = 'header'
  #needed: number
  #partial: Buffer | undefined
  #filled = 0

  constructor(socket: Socket, options: SpPipeOptions) {
    this.socket = socket
    this.#options = options
    this.#prefixBytes = LENGTH_BYTES + Number(options.isIpc)
    const header = headerOf(SP_PROTOCOLS[options.protocol].own)
    this.#needed = header.length
    socket.setNoDelay(true).setKeepAlive(true)
    // Owners watch the close event and read `socket.errored`.
    socket.on('error', () => {}).on('data', (chunk: Buffer) => this.#read(chunk))
    socket.write(header)
  }

  /** Sends `head` and `body` as one message. */
  send(head: Uint8Array, body: Uint8Array, onWritten?: (error?: Error | null) => void): void {
    const { socket } = this
    const at = this.#prefixBytes
    const isJoined = body.length <= JOIN_UP_TO_BYTES
    const start = Buffer.allocUnsafe(at + head.length + (isJoined ? body.length : 0))
    if (this.#options.isIpc) start[0] = IPC_MESSAGE
    start.writeUInt32BE(0, at - 8)
    start.writeUInt32BE(head.length + body.length, at - 4)
    start.set(head, at)
    if (isJoined) {
      start.set(body, at + head.length)
      socket.write(start, onWritten)
    } else {
      socket.cork()
      socket.write(start)
      socket.write(body, onWritten)
      socket.uncork()
    }
  }

  #read(chunk: Buffer): void {
    for (let at = 0; !this.socket.destroyed && (at < chunk.length || this.#needed === 0);) {
      let part = chunk.subarray(at, at + this.#needed - this.#filled)
      at += part.length
      if (part.length < this.#needed) {
        this.#partial ??= Buffer.allocUnsafe(this.#needed)
        this.#filled += part.copy(this.#partial, this.#filled)
        if (this.#filled < this.#needed) return
        part = this.#partial
        this.#partial = undefined
        this.#filled = 0
      }
      if (this.#expecting === 'length') this.#takeLength(part)
      else this.#take(part)
    }
  }

  #take(part: Buffer): void {
    const { protocol } = this.#options
    const isBody = this.#expecting === 'body'
    this.#expecting = 'length'
    this.#needed = this.#prefixBytes
    if (isBody) this.onMessage?.(part)
    else if (part.equals(headerOf(SP_PROTOCOLS[protocol].peer))) this.onOpen?.()
    else this.#fail(`the peer is not a nanomsg socket that talks to ${protocol}: its header is ${part.toString('hex')}`)
  }

  #takeLength(prefix: Buffer): void {
    const { isIpc, maxBytes } = this.#options
    this.#expecting = 'body'
    this.#needed = prefix.readUInt32BE(prefix.length - 8) * 2 ** 32 + prefix.readUInt32BE(prefix.length - 4)
    if (isIpc && prefix[0] !== IPC_MESSAGE) this.#fail(`${prefix[0]} is not a type of IPC message`)
    else if (this.#needed > maxBytes) this.#fail(`a message of ${this.#needed} bytes exceeds the limit of ${maxBytes}`)
  }

  #fail(why: string): void {
    this.socket.destroy(new Error(why))
  }
}

function headerOf(protocol: number): Buffer {
  return Buffer.of(0, 0x53, 0x50, 0, 0, protocol, 0, 0)
}
