import { hash } from 'node:crypto'
import type { SpPipe } from '../../node/network/transports/sp/sp-pipe.ts'
import { CommandError } from '../command-error.ts'
import { EXIT } from '../exit-code.ts'
import { errorReply } from './answer-request.ts'
import { MAX_NNG_RUNNING, MAX_NNG_RUNNING_BYTES } from './limits.ts'
import { ReplyCache } from './reply-cache.ts'

const ID_BYTES = 4
/** The request id and the ids that forwarders put before it. nng allows 15 hops. */
const MAX_IDS = 16

/** The REP side of nanomsg's request protocol. Requests run concurrently, and each at most once. */
export class RepSocket {
  readonly #answer: (request: Buffer) => Promise<Buffer>
  /** By request: the pipes that wait for its reply, with the ids that route it back. */
  readonly #running = new Map<string, Map<SpPipe, Buffer>>()
  readonly #finished = new ReplyCache()
  #runningBytes = 0

  /** @param answer must not reject */
  constructor(answer: (request: Buffer) => Promise<Buffer>) {
    this.#answer = answer
  }

  add(pipe: SpPipe): void {
    pipe.onMessage = (message) => this.#receive(pipe, message)
    pipe.socket.on('drain', () => pipe.socket.resume())
    // The calls go on, because REQ reconnects and resends.
    pipe.socket.once('close', () => {
      for (const waiting of this.#running.values()) waiting.delete(pipe)
    })
  }

  #receive(pipe: SpPipe, message: Buffer): void {
    const start = bodyOffset(message)
    if (start === undefined) {
      pipe.socket.destroy(new Error('a message has no request id'))
      return
    }
    const route = Buffer.from(message.subarray(0, start))
    const request = message.subarray(start)
    // A resend may come by another pipe and other forwarders. Only its id and body stay the same.
    const key = hash('sha256', message.subarray(start - ID_BYTES), 'base64')
    const waiting = this.#running.get(key)
    const finished = this.#finished.get(key)
    if (waiting !== undefined) waiting.set(pipe, route)
    else if (finished !== undefined) send(pipe, route, finished.reply ?? droppedReply(request))
    else if (this.#running.size < MAX_NNG_RUNNING && this.#runningBytes + request.length <= MAX_NNG_RUNNING_BYTES)
      void this.#run(key, request, new Map([[pipe, route]]))
    else {
      const reply = busyReply(request)
      // A resend that crosses this reply must not run either.
      this.#finished.add(key, reply)
      send(pipe, route, reply)
    }
  }

  async #run(key: string, request: Buffer, waiting: Map<SpPipe, Buffer>): Promise<void> {
    this.#running.set(key, waiting)
    this.#runningBytes += request.length
    const reply = await this.#answer(request)
    this.#running.delete(key)
    this.#runningBytes -= request.length
    this.#finished.add(key, reply)
    for (const [pipe, route] of waiting) send(pipe, route, reply)
  }
}

function droppedReply(request: Buffer): Buffer {
  const why = 'the request has run, but its reply is no longer kept'
  return errorReply(request, new CommandError('REPLY_DROPPED', EXIT.failed, why))
}

function busyReply(request: Buffer): Buffer {
  const why = 'too many requests are in progress, so this one did not run: try later'
  return errorReply(request, new CommandError('LIMIT_EXCEEDED', EXIT.failed, why))
}

function send(pipe: SpPipe, route: Buffer, reply: Buffer): void {
  pipe.send(route, reply)
  // Take no more requests from a client that does not read.
  if (pipe.socket.writableNeedDrain) pipe.socket.pause()
}

/** The body follows the first id whose top bit is set. */
function bodyOffset(message: Buffer): number | undefined {
  const limit = Math.min(message.length, MAX_IDS * ID_BYTES)
  for (let end = ID_BYTES; end <= limit; end += ID_BYTES) if (message[end - ID_BYTES]! >= 0x80) return end
  return undefined
}
