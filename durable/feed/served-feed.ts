import { hash } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Condition } from '../../node/async/condition.ts'
import { describeError, LimitExceeded, ProtocolError } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { inContextCopy } from '../../node/scopes/saved-context.ts'
import { userType } from '../../rpc/access/users.ts'
import type { CallCounter, CallOutcome } from '../../rpc/stats/stats.ts'
import type { Kind } from '../kind/kind.ts'
import {
  FEED_BEAT_MS,
  type FeedChange,
  type FeedNews,
  isAnswer,
  MAX_FEED_WATCHES,
  PRESENCE,
  type Refusal,
  type Reply,
} from '../kind/protocol.ts'
import { pathOf, toBytes } from '../store/format.ts'
import type { Row } from '../transaction/cache.ts'
import { refuseNewer } from '../transaction/transaction.ts'
import { refuseUser, showUser } from '../transaction/user-access.ts'
import type { Presence } from './presence.ts'
import { SharedState } from './shared-state.ts'
import type { Watches } from './watches.ts'

/** A gateway's users no longer count as present when it has missed this many heartbeats. @limit Internal */
const FEED_SILENT_BEATS = 4

/** A batch ends with the view that passes this size or time, so that a crowded key delays no call. @limit Internal, with NEWS_BATCH_MS */
const NEWS_BATCH_BYTES = 1024 * 1024
const NEWS_BATCH_MS = 20

/** The kinds whose `allow` or `view` was seen to change its state. Each of their users gets a copy. */
const changingKinds = new WeakSet<Kind>()

export interface FeedOptions {
  readonly kind: Kind
  /** `$watch` or `$presence`. */
  readonly name: string
  /** Each watch counts as a call of that function. */
  readonly counter: CallCounter
  readonly watches: Watches
  readonly presence: Presence
  /** Why the replica takes no such watch now: null in a drain. */
  readonly refuse: (user: string | undefined) => Refusal | null | undefined
}

interface Watcher {
  readonly id: number
  readonly key: string
  readonly path: string
  readonly user: string | undefined
  readonly choicesTag: string | undefined
  row?: Row
  /** The hash of the last value sent. An equal value is not sent, because that would reveal a change that `view` hides. */
  digest?: string
  stopListening?: () => void
  leavePresence?: () => void
}

/** Serves all watches of one gateway on one stream. Values are made when they can be sent, so a slow gateway queues none. */
export class ServedFeed {
  readonly #options: FeedOptions
  readonly #watchers = new Map<number, Watcher>()
  /** By path, the watchers that may need a new value. Keys and watchers take turns. */
  readonly #due = new Map<string, Set<Watcher>>()
  readonly #ends = new Map<number, Refusal | null>()
  readonly #changed = new Condition()
  #silentBeats = 0
  #closed: { readonly error?: unknown } | undefined

  constructor(options: FeedOptions) {
    this.#options = options
  }

  async *serve(changes: AsyncIterable<readonly FeedChange[]>): AsyncGenerator<FeedNews, void> {
    const scope = currentScope()
    const beat = setInterval(() => this.#countSilence(), FEED_BEAT_MS).unref()
    const hasWork = (): boolean => this.#closed !== undefined || this.#due.size + this.#ends.size > 0
    void this.#read(changes)
    try {
      while (this.#closed === undefined) {
        await untilCancelled(scope, this.#changed.until(hasWork))
        const news = this.#takeNews()
        if (news !== undefined) yield news
        await nextTurn()
      }
      if ('error' in this.#closed) throw this.#closed.error
    } finally {
      clearInterval(beat)
      this.#close({})
    }
  }

  async #read(changes: AsyncIterable<readonly FeedChange[]>): Promise<void> {
    try {
      for await (const batch of changes) {
        if (this.#closed !== undefined) return
        this.#silentBeats = 0
        for (const [id, key, user, choicesTag] of batch) {
          this.#remove(id)
          if (key !== undefined) this.#add(id, key, user === undefined ? undefined : userType(user, 'user'), choicesTag)
        }
      }
      this.#close({})
    } catch (error) {
      this.#close({ error })
    }
  }

  /** Closes the feed of a silent gateway. Nothing declares a frozen child dead, but its pages have gone elsewhere. */
  #countSilence(): void {
    this.#silentBeats += 1
    if (this.#silentBeats > FEED_SILENT_BEATS) this.#close({})
  }

  #close(how: { readonly error?: unknown }): void {
    this.#closed ??= how
    for (const id of this.#watchers.keys()) this.#remove(id)
    this.#changed.notify()
  }

  #add(id: number, key: string, user: string | undefined, choicesTag: string | undefined): void {
    const { kind, name, counter, watches, presence, refuse } = this.#options
    if (!Number.isSafeInteger(id)) throw new ProtocolError("a watch's id must be an integer")
    if (this.#watchers.size + this.#ends.size >= MAX_FEED_WATCHES)
      throw new LimitExceeded('MAX_FEED_WATCHES', 'one gateway has too many watches here: start more replicas')
    const refusal = refuse(user)
    if (refusal !== undefined) return this.#end(id, refusal)
    const watcher: Watcher = { id, key, path: pathOf(kind.name, key), user, choicesTag }
    this.#watchers.set(id, watcher)
    counter.begin()
    watcher.stopListening = watches.listen(watcher.path, {
      onRow: (row) => {
        watcher.row = row
        this.#markDue(watcher)
      },
      onEnd: (why) => this.#end(id, why),
    })
    if (name === PRESENCE) watcher.leavePresence = presence.follow(watcher.path, () => this.#markDue(watcher))
  }

  #markDue(watcher: Watcher): void {
    if (watcher.row === undefined) return
    this.#due.getOrInsertComputed(watcher.path, () => new Set()).add(watcher)
    this.#changed.notify()
  }

  #end(id: number, refusal: Refusal | null): void {
    this.#remove(id, refusal === null ? 'succeeded' : 'failed')
    this.#ends.set(id, refusal)
    this.#changed.notify()
  }

  #remove(id: number, outcome: CallOutcome = 'cancelled'): void {
    const watcher = this.#watchers.get(id)
    this.#ends.delete(id)
    if (watcher === undefined) return
    this.#watchers.delete(id)
    this.#options.counter.end(outcome)
    const due = this.#due.get(watcher.path)
    due?.delete(watcher)
    if (due?.size === 0) this.#due.delete(watcher.path)
    watcher.stopListening?.()
    watcher.leavePresence?.()
  }

  #takeNews(): FeedNews | undefined {
    const batch = new NewsBatch()
    for (const [path, due] of this.#due) {
      this.#due.delete(path)
      for (const [watcher, reply] of this.#evaluate(due, batch)) {
        due.delete(watcher)
        this.#answer(watcher, reply)
      }
      if (due.size > 0) this.#due.set(path, due)
      if (batch.isFull) break
    }
    const news = batch.finish([...this.#ends])
    this.#ends.clear()
    return news
  }

  /** Makes the replies for as many watchers of one key as fit the batch. They all have the same row. */
  #evaluate(due: ReadonlySet<Watcher>, batch: NewsBatch): [Watcher, Reply<BatchValue>][] {
    const { kind } = this.#options
    const [first] = due
    let state = new SharedState(kind, first!.row!, due.size > 1 && !changingKinds.has(kind))
    const replies: [Watcher, Reply<BatchValue>][] = []
    for (const watcher of due) {
      let reply = inContextCopy(() => this.#replyTo(watcher, state))
      if (state.wasChanged) {
        changingKinds.add(kind)
        state = new SharedState(kind, watcher.row!, false)
        reply = inContextCopy(() => this.#replyTo(watcher, state))
      }
      replies.push([watcher, isAnswer(reply) ? [batch.valueFor(reply[0])] : reply])
      batch.extend()
      if (batch.isFull) break
    }
    return replies
  }

  #replyTo({ key, path, user, choicesTag, row }: Watcher, state: SharedState): Reply<string> {
    const { kind, name, presence } = this.#options
    const tooNew = refuseNewer(kind, path, row!.version)
    if (tooNew !== undefined) return tooNew
    const request = user === undefined ? undefined : { kind, key, name, user, choicesTag }
    if (name === PRESENCE) return (request && refuseUser(request, state.read)) ?? [presence.packedUsers(path)]
    if (request !== undefined) return showUser(request, state.read, state.pack)
    try {
      return [state.pack(state.read())]
    } catch (error) {
      return {
        code: 'UNREADABLE',
        message: `the state of ${JSON.stringify(path)} cannot be read: ${describeError(error)}`,
      }
    }
  }

  #answer(watcher: Watcher, reply: Reply<BatchValue>): void {
    const { name, presence } = this.#options
    const { id, path, user } = watcher
    if (!isAnswer(reply)) return this.#end(id, reply)
    if (name === PRESENCE && !presence.isSettled(path)) return
    if (name !== PRESENCE && user !== undefined) watcher.leavePresence ??= presence.enter(path, user)
    const [{ digest, ids }] = reply
    if (digest !== watcher.digest) ids.push(id)
    watcher.digest = digest
  }
}

/** One encoded value, and the watchers that get it. */
interface BatchValue {
  readonly bytes: Uint8Array
  readonly digest: string
  readonly ids: number[]
}

/** Builds one item of a feed, which has each distinct value once. */
class NewsBatch {
  readonly #values = new Map<string, BatchValue>()
  #until = performance.now() + NEWS_BATCH_MS
  #isExtended = false
  #bytes = 0

  get isFull(): boolean {
    return this.#bytes >= NEWS_BATCH_BYTES || performance.now() > this.#until
  }

  /**
   * Resets the batch's time and size after its first value. A large state would otherwise be decoded and sent again for
   * each user.
   */
  extend(): void {
    if (this.#isExtended) return
    this.#isExtended = true
    this.#until = performance.now() + NEWS_BATCH_MS
    this.#bytes = 0
  }

  valueFor(packed: string): BatchValue {
    let value = this.#values.get(packed)
    if (value !== undefined) return value
    const bytes = toBytes(packed)
    value = { bytes, digest: hash('sha256', bytes, 'base64'), ids: [] }
    this.#values.set(packed, value)
    this.#bytes += bytes.byteLength
    return value
  }

  /** Undefined if there is nothing to send. */
  finish(ends: readonly (readonly [number, Refusal | null])[]): FeedNews | undefined {
    const wanted = [...this.#values.values()].filter(({ ids }) => ids.length > 0)
    if (wanted.length + ends.length === 0) return undefined
    return { values: wanted.map(({ bytes, ids }) => [bytes, ids]), ends }
  }
}
