import type { ParentMessage } from './boot-message.ts'

/**
 * How long to wait for an acknowledgement, which may have been lost, before sending the next message.
 * @limit Internal
 */
export const SAY_AGAIN_MS = 5_000

/**
 * Sends a setting to a child, with one message in flight at a time. Only the latest value waits for the
 * acknowledgement, so an unresponsive child builds up little backlog.
 */
export class LatestWins {
  readonly #send: (message: ParentMessage) => void
  #waiting: ParentMessage | undefined
  #ackTimer: NodeJS.Timeout | undefined

  constructor(send: (message: ParentMessage) => void) {
    this.#send = send
  }

  send(message: ParentMessage): void {
    if (this.#ackTimer !== undefined) {
      this.#waiting = message
      return
    }
    this.#ackTimer = setTimeout(() => this.acknowledge(), SAY_AGAIN_MS).unref()
    this.#send(message)
  }

  /** Sends the waiting value now. The caller bounds how often it does so. */
  flush(): void {
    if (this.#waiting !== undefined) this.acknowledge()
  }

  acknowledge(): void {
    clearTimeout(this.#ackTimer)
    this.#ackTimer = undefined
    const waiting = this.#waiting
    this.#waiting = undefined
    if (waiting !== undefined) this.send(waiting)
  }
}
