import { type IncomingMessage, Server, type ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { LoopTimer } from '../scopes/loop-timer.ts'
import { dropHttpClient } from './libp2p-internals/drop-http-client.ts'

/**
 * Unanswered requests on a connection to the metrics, the dashboard or `attach`. One more closes it.
 * @limit Internal
 */
export const MAX_PIPELINED_REQUESTS = 8

interface Client {
  timer: LoopTimer | undefined
  /** The unanswered requests, oldest first. */
  readonly responses: ServerResponse[]
}

/**
 * An HTTP server that disconnects stalled clients. Node checks its own timeouts only every 30 s, and they cover neither
 * unread responses nor blank lines between requests.
 */
export class HttpServer extends Server {
  readonly #requestMs: number
  readonly #clients = new WeakMap<Duplex, Client>()

  /**
   * @param maxConnections one more closes the oldest that waits for no answer, so that idle clients lock nobody out
   * @param requestMs the time for sending a request. A client has twice as long to read a finished response.
   */
  constructor(maxConnections: number, requestMs: number) {
    super()
    this.#requestMs = requestMs
    const open = new Set<Duplex>()
    this.on('connection', (socket) => {
      open.add(socket)
      socket.once('close', () => open.delete(socket))
      this.#clients.set(socket, { timer: undefined, responses: [] })
      this.#waitFor(socket, requestMs)
      socket.once('close', () => this.exempt(socket))
      if (open.size <= maxConnections) return
      const idle = open.values().find((one) => this.#clients.get(one)?.responses.length === 0)!
      open.delete(idle)
      idle.destroy()
    })
    // A failed accept, as when descriptors run out, must not end the process.
    this.on('error', () => {})
  }

  /** Sets the handler of requests. */
  serve(answer: (request: IncomingMessage, response: ServerResponse) => void): this {
    return this.on('request', (request, response) => {
      const { socket } = request
      const responses = this.#clients.get(socket)?.responses
      responses?.push(response)
      if (responses === undefined || responses.length > MAX_PIPELINED_REQUESTS) return dropHttpClient(socket)
      response.once('prefinish', () => this.#waitFor(socket, 2 * this.#requestMs))
      response.once('finish', () => {
        responses.shift()
        this.#waitFor(socket, this.#requestMs)
      })
      answer(request, response)
    })
  }

  /** Ends the timeouts of a socket, as after an upgrade to a WebSocket. */
  exempt(socket: Duplex): void {
    this.#clients.get(socket)?.timer?.stop()
    this.#clients.delete(socket)
  }

  #waitFor(socket: Duplex, ms: number): void {
    const client = this.#clients.get(socket)
    if (client === undefined) return
    client.timer?.stop()
    client.timer = new LoopTimer(ms, () => {
      const [response] = client.responses
      const isOurTurn = response !== undefined && response.req.complete && !response.writableEnded
      if (!isOurTurn) socket.destroy()
    }).unref()
  }
}
