import type { Muxer } from './handshake.ts'
import type { Socket } from './socket.ts'

/** How often a page checks that it has had input. @limit Internal */
export const PAGE_PING_MS = 5_000
/** A page reconnects after this many checks without input. After half as many, it sends a ping. @limit Internal */
// Time is no measure, because hidden tabs delay timers.
export const PAGE_SILENT_PINGS = 4
/** A page also sends a ping if it has had no input this long after a request. @limit Internal */
const PAGE_ANSWER_MS = 1_000
/** If a ping has no answer for this long, the page dials again, and keeps the connection that answers first. @limit Internal */
const PAGE_DOUBT_MS = 2_000
/** A ping waits behind an upload, which is given the time that it needs at 64 kbit/s. */
const SLOW_BYTES_PER_MS = 8

/** Notices that a connection has fallen silent. */
export class Pulse {
  doubtMs = PAGE_DOUBT_MS
  onDoubt: (() => void) | undefined
  readonly #socket: Socket
  readonly #muxer: Muxer
  readonly #onSilence: () => void
  #checkTimer: ReturnType<typeof setTimeout> | undefined
  #answerTimer: ReturnType<typeof setTimeout> | undefined
  #doubtTimer: ReturnType<typeof setTimeout> | undefined
  /** The socket's count of messages at the last request, and at the last ping that went unanswered. */
  #requestedAt = 0
  #doubtedAt: number | undefined
  #isStopped = false

  constructor(socket: Socket, muxer: Muxer, onSilence: () => void) {
    this.#socket = socket
    this.#muxer = muxer
    this.#onSilence = onSilence
    this.#check(0)
  }

  get isInDoubt(): boolean {
    return this.#doubtedAt === this.#socket.received
  }

  noteRequest(): void {
    if (this.#isStopped) return
    this.#requestedAt = this.#socket.received
    this.#answerTimer ??= setTimeout(() => {
      this.#answerTimer = undefined
      if (this.#socket.received === this.#requestedAt) this.ping()
    }, PAGE_ANSWER_MS)
  }

  ping(): void {
    if (this.#isStopped || this.#doubtTimer !== undefined) return
    const { received, unansweredBytes } = this.#socket
    // A failed ping shows as silence.
    this.#muxer.ping().catch(() => {})
    const judge = (): void => {
      this.#doubtTimer = undefined
      if (this.#socket.received !== received) return
      this.#doubtedAt = received
      this.onDoubt?.()
    }
    this.#doubtTimer = setTimeout(judge, this.doubtMs + unansweredBytes / SLOW_BYTES_PER_MS)
  }

  stop(): void {
    this.#isStopped = true
    for (const timer of [this.#checkTimer, this.#answerTimer, this.#doubtTimer]) clearTimeout(timer)
  }

  #check(silent: number): void {
    if (silent === PAGE_SILENT_PINGS) return this.#onSilence()
    const { received } = this.#socket
    // Pings also keep proxies from closing an idle connection.
    if (silent === PAGE_SILENT_PINGS / 2) this.ping()
    this.#checkTimer = setTimeout(() => this.#check(this.#socket.received === received ? silent + 1 : 0), PAGE_PING_MS)
  }
}
