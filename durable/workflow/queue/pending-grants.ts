// The stored list of the requests that may be getting a slot. A dispatcher sends a slot only to a request in it, and
// cannot change it once another has claimed the row. So a successor knows every slot that may still be on its way.
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { storeTask } from '../../store/retry-log.ts'
import { newId } from '../../transaction/turn.ts'
import { refOf } from '../format/local-calls.ts'
import type { QueueContext } from './queue-context.ts'
import { WINDOW_KEY } from '../format/queue-state.ts'
import type { SpentToken, WindowEntry } from '../format/queue-state.ts'
import type { Rates } from './rates.ts'
import { TokenLog } from './token-log.ts'

/** The size of the granted entries, and likewise of those that are stored ahead. The row must fit both. */
const MAX_PART_BYTES = 250_000
const ENTRY_BYTES = 80
const MIN_AHEAD = 4
const MAX_AHEAD = 512
/** An entry that is no longer needed leaves the store after this long, because its key must not outlast an erase. */
const TIDY_MS = 250

interface WindowListener {
  /** Yields about so many requests that are likely to be next. */
  predict(count: number): Iterable<WindowEntry>
  onLost(): void
}

export class Window {
  readonly log: TokenLog
  /** It is stored with the next write. */
  lastTenant: string | undefined
  readonly #context: QueueContext
  readonly #rates: Rates
  readonly #listener: WindowListener
  readonly #epoch = newId()
  readonly #writes: BackgroundTask
  /** By id. */
  readonly #granted = new Map<string, WindowEntry>()
  #grantedBytes = 0
  /** By id, the functions that send the slots which wait for a write. */
  readonly #unsent = new Map<string, () => void>()
  /** The ids that are in the store, whether or not a running write is applied. */
  #stored = new Set<string>()
  #ahead = MIN_AHEAD
  #grantsSinceWrite = 0
  #isWritePlanned = false
  /** Until then, a write would drop the predecessor's entries. */
  #isOpen = false

  constructor(context: QueueContext, rates: Rates, listener: WindowListener) {
    this.log = new TokenLog(context)
    this.#context = context
    this.#rates = rates
    this.#listener = listener
    this.#writes = storeTask(context.scope, "storing a queue's window", ENTITY_POLL_MS, () => this.#write())
  }

  get hasRoom(): boolean {
    return this.#isOpen && this.#grantedBytes < MAX_PART_BYTES
  }

  /** Fences out the last dispatcher, and returns what it has stored. @throws StoreFailed */
  async claim(): Promise<{ entries: readonly WindowEntry[]; tokens: readonly SpentToken[] }> {
    const { calls, kind } = this.#context
    const stored = await calls.callOnce(refOf(kind(), WINDOW_KEY), '$claimWindow', this.#epoch)
    this.lastTenant = stored.lastTenant
    return { entries: stored.entries, tokens: await this.log.open(stored) }
  }

  /** Call it when each entry of the predecessor is settled. */
  open(): void {
    this.#isOpen = true
    this.writeNow()
  }

  /** Keeps an entry until {@link drop}, and calls `send` once it is stored. */
  keep(entry: WindowEntry, send?: () => void): void {
    const [, id] = entry
    this.#granted.set(id, entry)
    this.#grantedBytes += sizeOf(entry)
    this.#grantsSinceWrite += 1
    if (this.#stored.has(id)) send?.()
    else if (send !== undefined) this.#unsent.set(id, send)
    if (!this.#stored.has(id) || this.#grantsSinceWrite >= this.#ahead / 2) this.writeNow()
  }

  drop(id: string): void {
    const entry = this.#granted.get(id)
    if (entry !== undefined) this.#grantedBytes -= sizeOf(entry)
    this.#granted.delete(id)
    this.#unsent.delete(id)
    this.writeSoon()
  }

  writeNow(): void {
    if (this.#isOpen) this.#writes.wake()
  }

  writeSoon(): void {
    if (this.#isWritePlanned || !this.#isOpen) return
    this.#isWritePlanned = true
    this.#writes.runAfter(TIDY_MS)
  }

  async #write(): Promise<void> {
    const { calls, kind, scope } = this.#context
    if (this.#rates.isLimited) await this.log.compareClocks()
    this.#isWritePlanned = false
    const entries = [...this.#granted.values(), ...this.#takeAhead()]
    const ids = new Set(entries.map(([, id]) => id))
    this.#stored = this.#stored.intersection(ids)
    const { log, page } = this.log.advance(this.#rates.periodMs)
    const window = { epoch: this.#epoch, entries, lastTenant: this.lastTenant, ...log }
    const isOwn = await calls.call(refOf(kind(), WINDOW_KEY), '$storeWindow', window, page)
    scope.throwIfCancelled()
    if (!isOwn) return this.#listener.onLost()
    this.#stored = ids
    this.#sendStored()
  }

  /** A busy queue stores many requests ahead, so that no slot waits for a write. A slow one keeps its row small. */
  *#takeAhead(): Generator<WindowEntry> {
    this.#ahead = Math.min(MAX_AHEAD, MIN_AHEAD + 4 * this.#grantsSinceWrite)
    this.#grantsSinceWrite = 0
    let bytes = 0
    for (const entry of this.#listener.predict(this.#ahead)) {
      bytes += sizeOf(entry)
      if (bytes > MAX_PART_BYTES) return
      yield entry
    }
  }

  #sendStored(): void {
    for (const [id, send] of this.#unsent) {
      if (!this.#stored.has(id)) continue
      this.#unsent.delete(id)
      send()
    }
  }
}

function sizeOf([key]: WindowEntry): number {
  return ENTRY_BYTES + Buffer.byteLength(key)
}
