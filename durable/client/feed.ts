import { Condition } from '../../node/async/condition.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Member } from '../../patterns/service/member.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { ENTITY_FEED } from '../kind/builtins.ts'
import { FEED_BEAT_MS, type FeedChange, type FeedNews, MAX_FEED_WATCHES, type Refusal } from '../kind/protocol.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'

/** The changes in one item of the stream. With the longest keys, they still fit what a replica decodes for a built-in. */
const CHANGES_AT_ONCE = 500

export interface FeedWatcher {
  readonly key: string
  readonly user: string | undefined
  readonly choicesTag: string | undefined
  /** Receives an encoded value. Watchers with equal values get the same bytes. */
  readonly onValue: (bytes: Uint8Array) => void
  /** Asked at each heartbeat. */
  readonly hasBetterReplica: (replica: Member) => boolean
}

interface Entry {
  readonly watcher: FeedWatcher
  readonly ended: PromiseWithResolvers<Refusal | null>
}

/** One stream to a replica, for any number of watches of a kind. It closes at a heartbeat that finds it unused. */
export class Feed {
  readonly #replica: Member
  readonly #onClose: () => void
  readonly #entries = new Map<number, Entry>()
  readonly #unsent = new Map<number, FeedChange>()
  readonly #changed = new Condition()
  readonly #timer = setInterval(() => this.#beat(), FEED_BEAT_MS).unref()
  #lastId = 0
  #owesBeat = false
  #isClosed = false

  /** Opens the stream in the current scope. @param functionId `KIND#$watch` or `KIND#$presence` */
  constructor(replicas: KindReplicas, replica: Member, functionId: string, onClose: () => void) {
    this.#replica = replica
    this.#onClose = onClose
    replicas.whileAnswering(replica, this.#read(functionId)).then(
      () => this.#close(({ resolve }) => resolve(null)),
      (error: unknown) => this.#close(({ reject }) => reject(error)),
    )
  }

  /**
   * Follows a key. Returns the replica's refusal, or null if the watch should be opened again.
   *
   * @throws Cancelled, LimitExceeded, or the error of the stream
   */
  async follow(watcher: FeedWatcher, scope: CancelScope): Promise<Refusal | null> {
    if (this.#entries.size >= MAX_FEED_WATCHES)
      throw new LimitExceeded('MAX_FEED_WATCHES', 'too many watches go to one replica: start more replicas or gateways')
    const id = ++this.#lastId
    const ended = Promise.withResolvers<Refusal | null>()
    const unlink = scope.onCancel(ended.reject)
    this.#entries.set(id, { watcher, ended })
    this.#send([id, watcher.key, watcher.user, watcher.choicesTag])
    try {
      return await ended.promise
    } finally {
      unlink()
      this.#entries.delete(id)
      if (this.#unsent.has(id)) this.#unsent.delete(id)
      else this.#send([id])
    }
  }

  #send(change: FeedChange): void {
    this.#unsent.set(change[0], change)
    this.#changed.notify()
  }

  /**
   * Yields the changes and heartbeats to send. The stream closes by this generator's return, because a cancel would get
   * a replica killed that is too busy to answer.
   */
  async *#changes(): AsyncGenerator<FeedChange[], void> {
    const hasWork = (): boolean => this.#isClosed || this.#owesBeat || this.#unsent.size > 0
    for (;;) {
      await this.#changed.until(hasWork)
      if (this.#isClosed) return
      const changes = this.#unsent.values().take(CHANGES_AT_ONCE).toArray()
      for (const [id] of changes) this.#unsent.delete(id)
      this.#owesBeat = false
      yield changes
    }
  }

  async #read(functionId: string): Promise<void> {
    const changes = this.#changes()
    // A call waits for its arguments to close, and a generator's own `return` would wait for the next change.
    const argument = { [Symbol.asyncIterator]: () => ({ next: () => changes.next() }) }
    for await (const news of askStream(this.#replica.portal, ENTITY_FEED, functionId, argument)) this.#deliver(news)
  }

  #deliver({ values, ends }: FeedNews): void {
    for (const [bytes, ids] of values) for (const id of ids) this.#entries.get(id)?.watcher.onValue(bytes)
    for (const [id, refusal] of ends) this.#entries.get(id)?.ended.resolve(refusal)
  }

  #beat(): void {
    if (this.#entries.size === 0) return this.#close(() => {})
    this.#owesBeat = true
    this.#changed.notify()
    for (const { watcher, ended } of this.#entries.values())
      if (watcher.hasBetterReplica(this.#replica)) ended.resolve(null)
  }

  #close(settle: (ended: Entry['ended']) => void): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#onClose()
    this.#changed.notify()
    for (const { ended } of this.#entries.values()) settle(ended)
  }
}
