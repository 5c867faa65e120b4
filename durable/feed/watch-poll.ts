// A replica knows its own commits, and hears of others' by change-notices.ts. This poll finds all the rest: writes from
// outside the mesh, lost notices, a failover, and a store that is down.
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { Store } from '../store/store.ts'

/**
 * Watched keys that a replica checks each second for changes from outside its mesh. The others wait their turn.
 * @limit Internal
 */
export const WATCH_POLL_KEYS = 100
/** Polls that check all watched keys after the replicas of a kind have changed. @limit Internal */
// Until gossip has reached all replicas, two may take a key for their own, and neither tells the other.
export const SETTLING_POLLS = 5

interface PolledWatches {
  paths(): Iterable<string>
  /** Whether a key's calls and notices usually go to another replica. */
  isElsewhere(path: string): boolean
  refresh(path: string): void
  fail(error: unknown): void
}

/** Decides which watched rows are read again: none while the store is unchanged, and otherwise a few at a time. */
export class WatchPoll {
  readonly #store: Store
  readonly #watches: PolledWatches
  /** The paths that were not checked since the store last changed. The first has waited longest. */
  readonly #unchecked = new Set<string>()
  #stamp: string | undefined
  #settlingPolls = 0
  #timer: NodeJS.Timeout | undefined
  #isPolling = false

  constructor(store: Store, watches: PolledWatches) {
    this.#store = store
    this.#watches = watches
  }

  start(): void {
    this.#timer ??= outsideScopes(() => setInterval(() => void this.#poll(), ENTITY_POLL_MS).unref())
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  forget(path: string): void {
    this.#unchecked.delete(path)
  }

  onReplicasChanged(): void {
    this.#settlingPolls = SETTLING_POLLS
  }

  async #poll(): Promise<void> {
    if (this.#isPolling) return
    this.#isPolling = true
    try {
      if (await this.#hasStoreChanged()) this.#queueAll()
      this.#checkNext()
    } catch (error) {
      this.#watches.fail(error)
    } finally {
      this.#isPolling = false
    }
  }

  async #hasStoreChanged(): Promise<boolean> {
    const previous = this.#stamp
    this.#stamp = await this.#store.changeStamp?.()
    return this.#stamp === undefined || this.#stamp !== previous
  }

  #queueAll(): void {
    for (const path of this.#watches.paths()) {
      // Nothing else shows the commits of another replica's key, so it cannot wait its turn.
      if (this.#watches.isElsewhere(path)) this.#check(path)
      else this.#unchecked.add(path)
    }
  }

  #checkNext(): void {
    const isSettling = this.#settlingPolls > 0
    if (isSettling) this.#settlingPolls -= 1
    for (const path of this.#unchecked.values().take(isSettling ? Infinity : WATCH_POLL_KEYS)) this.#check(path)
  }

  #check(path: string): void {
    this.#unchecked.delete(path)
    this.#watches.refresh(path)
  }
}
