import type { SpPipe } from '../../node/network/transports/sp/sp-pipe.ts'
import { encodeAs, type Format } from './formats.ts'
import { MAX_NNG_BACKLOG_BYTES } from './limits.ts'

/** The PUB side of nanomsg's publish protocol. Every pipe gets every message, because SUB filters by prefix itself. */
export class PubSocket {
  readonly #format: Format
  readonly #warn: (text: string) => void
  /** The pipes, with the messages that each has missed since it fell behind. */
  readonly #missed = new Map<SpPipe, number>()

  constructor(format: Format, warn: (text: string) => void) {
    this.#format = format
    this.#warn = warn
  }

  add(pipe: SpPipe): void {
    const report = (): void => {
      const missed = this.#missed.get(pipe) ?? 0
      if (missed > 0) this.#warn(`a slow subscriber has missed ${missed} messages`)
      this.#missed.set(pipe, 0)
    }
    this.#missed.set(pipe, 0)
    pipe.socket.on('drain', report).once('close', () => {
      report()
      this.#missed.delete(pipe)
    })
  }

  /** Sends each message as the topic's name, a space and the encoded value. */
  async forward(topic: string, messages: AsyncIterable<unknown>): Promise<void> {
    const head = Buffer.from(`${topic} `)
    for await (const message of messages) {
      try {
        if (this.#missed.size > 0) this.#send(head, encodeAs(this.#format, message))
      } catch (error) {
        this.#warn(`a message of ${topic} was skipped: ${(error as Error).message}`)
      }
    }
  }

  #send(head: Buffer, body: Buffer): void {
    for (const [pipe, missed] of this.#missed) {
      if (pipe.socket.writableLength < MAX_NNG_BACKLOG_BYTES) pipe.send(head, body)
      else this.#missed.set(pipe, missed + 1)
    }
  }
}
