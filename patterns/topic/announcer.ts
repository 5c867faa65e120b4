import { Condition } from '../../node/async/condition.ts'
import type { Inbound } from './inbound.ts'
import type { Interest } from './messages.ts'
import type { Peer } from './peer.ts'

/** Changes that wait for one peer. Beyond that, withdrawals are left out: the peer's next delivery is refused instead. */
const QUEUED_CHANGES = 10_000

/** Tells one peer which topics this actor wants. It makes one call at a time, and repeats one that fails. */
export class Announcer {
  readonly peer: Peer
  readonly #inbound: Inbound
  readonly #send: (interests: readonly Interest[]) => Promise<unknown>
  /** Interest ids by topic. */
  readonly #changes = new Map<string, number>()
  readonly #progress = new Condition()
  #requested = 0
  #confirmed = 0
  #isSending = false
  #failure: { readonly error: unknown } | undefined

  constructor(peer: Peer, inbound: Inbound, send: (interests: readonly Interest[]) => Promise<unknown>) {
    this.peer = peer
    this.#inbound = inbound
    this.#send = send
    peer.onClose(() => this.#progress.notify())
  }

  get hasOpenCall(): boolean {
    return this.#isSending
  }

  /** Queues a change. Whether the topic is still wanted is read when the call is made. */
  change(topic: string, id: number): void {
    this.#changes.set(topic, id)
    this.send()
  }

  withdraw(topic: string, id: number): void {
    if (this.#changes.size < QUEUED_CHANGES) this.change(topic, id)
    else this.#changes.delete(topic)
  }

  /** Makes a call, even without changes. */
  send(): void {
    this.#requested += 1
    if (this.#isSending) return
    this.#isSending = true
    queueMicrotask(() => void this.#sendAll())
  }

  /** Waits until the peer has the changes so far, or is gone. @throws the error of the last call, if that failed */
  async confirmed(): Promise<void> {
    const requested = this.#requested
    const isDone = (): boolean => this.#confirmed >= requested || this.peer.isClosed
    await this.#progress.until(() => isDone() || this.#failure !== undefined)
    if (!isDone()) throw this.#failure?.error
  }

  async #sendAll(): Promise<void> {
    while (this.#confirmed < this.#requested && !this.peer.isClosed) {
      const requested = this.#requested
      const changes = [...this.#changes]
      this.#changes.clear()
      try {
        await this.#send(changes.map(([topic, id]) => [topic, id, this.#inbound.ageOf(topic)]))
        this.#confirmed = requested
        this.#failure = undefined
      } catch (error) {
        for (const [topic, id] of changes) if (!this.#changes.has(topic)) this.#changes.set(topic, id)
        this.#failure = { error }
      }
      this.#progress.notify()
      if (this.#failure !== undefined) await this.peer.backOff()
    }
    this.#isSending = false
  }
}
