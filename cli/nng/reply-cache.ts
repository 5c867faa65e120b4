import { Fifo } from '../../node/async/fifo.ts'
import { MAX_NNG_REMEMBERED, MAX_NNG_REPLY_BYTES, NNG_REMEMBER_MS } from './limits.ts'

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
