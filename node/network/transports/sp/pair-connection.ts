import { once } from 'node:events'
import type { AbortOptions } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type AbstractMultiaddrConnectionInit, type SendResult } from '@libp2p/utils'
import type { ByteList } from '../../libp2p-internals/fast-path/private-fields.ts'
import { FramedSocket } from '../../libp2p-internals/framed-socket.ts'
import type { SpPipe } from './sp-pipe.ts'

/**
 * A message starts with one of these and a 32-bit session id. A forwarder keeps its pipes open while peers come and
 * go, so the life of a pipe cannot mark that of a connection.
 */
export const KIND = { open: 1, data: 2, close: 3 } as const
const HEAD_BYTES = 5
/** Milliseconds that a close waits, unless its caller sets a limit. */
const CLOSE_MS = 1_000
const EMPTY = new Uint8Array()

/** A libp2p connection as one session on a PAIR pipe. */
export class PairConnection extends AbstractMultiaddrConnection {
  readonly session: number
  /** The fast path writes to it. */
  readonly socket: FramedSocket
  readonly #pipe: SpPipe

  constructor(pipe: SpPipe, session: number, init: AbstractMultiaddrConnectionInit) {
    super(init)
    this.session = session
    this.#pipe = pipe
    const { socket } = pipe
    const head = headOf(KIND.data, session)
    this.socket = new FramedSocket(socket, (bytes, onWritten) => pipe.send(head, bytes, onWritten))
    const onDrain = (): void => void this.safeDispatchEvent('drain')
    const onClose = (): void => this.onTransportClosed(socket.errored ?? undefined)
    socket.on('drain', onDrain).on('close', onClose)
    this.addEventListener('close', () => {
      socket.off('drain', onDrain).off('close', onClose).resume()
      // A listener keeps the pipe for a forwarder's next session, unless the peer has stopped reading.
      if (init.direction === 'outbound' || socket.writableLength > 0) socket.destroy()
    })
  }

  /** Takes a message of this session, and ignores others. */
  receive(message: Buffer): void {
    if (sessionOf(message) !== this.session) return
    if (message[0] === KIND.data) this.onData(message.subarray(HEAD_BYTES))
    else if (message[0] === KIND.close) {
      if (this.direction === 'inbound') sendControl(this.#pipe, KIND.close, this.session)
      this.onTransportClosed()
    }
  }

  sendData(data: ByteList): SendResult {
    return this.socket.writeAll(data)
  }

  /** A dialler waits for confirmation, because a forwarder drops the last messages of a pipe that has closed. */
  async sendClose({ signal = AbortSignal.timeout(CLOSE_MS) }: AbortOptions = {}): Promise<void> {
    if (this.status !== 'closing') return
    const onWritten = this.direction === 'inbound' ? () => this.onTransportClosed() : undefined
    this.#pipe.send(headOf(KIND.close, this.session), EMPTY, onWritten)
    await once(this, 'close', { signal }).catch(() => {})
  }

  sendReset(): void {
    sendControl(this.#pipe, KIND.close, this.session)
  }

  sendPause(): void {
    this.#pipe.socket.pause()
  }

  sendResume(): void {
    this.#pipe.socket.resume()
  }
}

export function sendControl(pipe: SpPipe, kind: number, session: number): void {
  if (pipe.socket.writable) pipe.send(headOf(kind, session), EMPTY)
}

/** Undefined if the message is too short. */
export function sessionOf(message: Buffer): number | undefined {
  return message.length < HEAD_BYTES ? undefined : message.readUInt32BE(1)
}

function headOf(kind: number, session: number): Buffer {
  const head = Buffer.alloc(HEAD_BYTES, kind)
  head.writeUInt32BE(session, 1)
  return head
}
