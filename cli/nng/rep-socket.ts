import { hash } from 'node:crypto'
import type { SpPipe } from '../../node/network/transports/sp/sp-pipe.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { errorReply } from './answer-request.ts'
import {
  MAX_NNG_REMEMBERED,
  MAX_NNG_REPLY_BYTES,
  MAX_NNG_RUNNING,
  MAX_NNG_RUNNING_BYTES,
  NNG_REMEMBER_MS,
} from './limits.ts'
import { Fifo } from '../../node/async/fifo.ts'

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

interface Finished {
  readonly key: string
  readonly expires: number
  /** Undefined once dropped for room. The request is then still known to have run. */
  reply: Buffer | undefined
}

/** Remembers finished requests, so that a resent one does not run again. */
export class ReplyCache {
  readonly #byKey = new Map<string, Finished>()
  readonly #all = new Fifo<Finished>()
  readonly #withReply = new Fifo<Finished>()
  #bytes = 0

  get(key: string, now = performance.now()): { readonly reply: Buffer | undefined } | undefined {
    const finished = this.#byKey.get(key)
    return finished !== undefined && now < finished.expires ? finished : undefined
  }

  add(key: string, reply: Buffer, now = performance.now()): void {
    const finished = { key, reply, expires: now + NNG_REMEMBER_MS }
    this.#byKey.set(key, finished)
    this.#all.push(finished)
    this.#withReply.push(finished)
    this.#bytes += reply.length
    if (this.#all.size > MAX_NNG_REMEMBERED) this.#forgetOldest()
    while (this.#bytes > MAX_NNG_REPLY_BYTES) this.#dropOldestReply()
  }

  #forgetOldest(): void {
    const oldest = this.#all.shift()!
    if (this.#byKey.get(oldest.key) === oldest) this.#byKey.delete(oldest.key)
    if (oldest.reply !== undefined) this.#dropOldestReply()
  }

  #dropOldestReply(): void {
    const oldest = this.#withReply.shift()!
    this.#bytes -= oldest.reply!.length
    oldest.reply = undefined
  }
}
