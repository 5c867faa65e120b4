import { Condition } from '../../node/async/condition.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { Kind } from '../kind/kind.ts'
import type { Refusal, Reply } from '../kind/protocol.ts'
import type { Store } from '../store/store.ts'
import { type Loads, storeRefusal } from '../transaction/batches.ts'
import { type Row, rowOf } from '../transaction/cache.ts'
import { refuseNewer, shownStateOf } from '../transaction/transaction.ts'
import type { ChangeNotices } from './change-notices.ts'
import { WatchPoll } from './watch-poll.ts'

/** A watch shows the steps of a running run this much later. @limit Internal */
const COALESCE_MS = 100

/** Receives the committed rows of one key. */
export interface RowListener {
  /** The first row is not older than the start of listening. */
  onRow(row: Row): void
  /** The last call. @param refusal null after a move or a drain */
  onEnd(refusal: Refusal | null): void
}

/** One key and its listeners. */
class Watched {
  readonly listeners = new Set<RowListener>()
  /** The listeners that wait for the next load to begin. */
  readonly joining = new Set<RowListener>()
  row: Row | undefined
  needsLoad = false
  isLoading = false
  hasEnded = false
  /** Set while a load is put off. */
  timer: NodeJS.Timeout | undefined
}

/** Streams committed states. Each key has one load from the store at a time, so no older state follows a newer. */
export class Watches {
  readonly #loads: Loads
  readonly #watched = new Map<string, Watched>()
  readonly #notices: ChangeNotices
  readonly #poll: WatchPoll

  constructor(store: Store, loads: Loads, notices: ChangeNotices) {
    this.#loads = loads
    this.#notices = notices
    this.#poll = new WatchPoll(store, {
      paths: () => this.#watched.keys(),
      isElsewhere: (path) => notices.otherOwnerOf(path) !== undefined,
      refresh: (path) => this.refresh(path),
      fail: (error) => this.#endAll(storeRefusal(error)),
    })
  }

  /** Returns a function that stops listening. */
  listen(path: string, listener: RowListener): () => void {
    const watched = this.#watched.getOrInsertComputed(path, () => new Watched())
    watched.listeners.add(listener)
    watched.joining.add(listener)
    this.#poll.start()
    this.refresh(path)
    return () => {
      watched.listeners.delete(listener)
      watched.joining.delete(listener)
      if (watched.listeners.size === 0) this.#end(path, watched, null)
    }
  }

  async *watch(kind: Kind, path: string): AsyncGenerator<Reply, void> {
    const scope = currentScope()
    const changed = new Condition()
    const unsent: (Row | Refusal | null)[] = []
    const keepNewest = (news: Row | Refusal | null): void => {
      unsent[0] = news
      changed.notify()
    }
    const hasNews = (): boolean => unsent.length > 0
    const stop = this.listen(path, { onRow: keepNewest, onEnd: keepNewest })
    try {
      for (;;) {
        await untilCancelled(scope, changed.until(hasNews))
        const news = unsent.pop() ?? null
        if (news === null) return
        if ('code' in news) return yield news
        const refusal = refuseNewer(kind, path, news.version)
        if (refusal !== undefined) return yield refusal
        yield [shownStateOf(kind, news)]
      }
    } finally {
      stop()
    }
  }

  /** Reads a key again, if it is watched. */
  refresh(path: string): void {
    const watched = this.#watched.get(path)
    if (watched === undefined) return
    clearTimeout(watched.timer)
    watched.timer = undefined
    watched.needsLoad = true
    if (!watched.isLoading) void this.#keepLoading(path, watched)
  }

  /** Shows a commit of this replica to the key's watchers, here and at its usual replica. */
  publish(path: string): void {
    this.refresh(path)
    this.#notices.tell(path)
  }

  /**
   * Like {@link publish}, for one of many commits in a row, such as a run's steps. Commits within {@link COALESCE_MS}
   * share a load.
   */
  publishSoon(path: string): void {
    const watched = this.#watched.get(path)
    if (watched !== undefined) watched.timer ??= setTimeout(() => this.refresh(path), COALESCE_MS).unref()
    this.#notices.tell(path)
  }

  onReplicasChanged(): void {
    this.#poll.onReplicasChanged()
  }

  /** Ends streams, which their callers then open elsewhere. */
  end(hasMoved: (path: string) => boolean): void {
    for (const [path, watched] of this.#watched) if (hasMoved(path)) this.#end(path, watched, null)
  }

  async #keepLoading(path: string, watched: Watched): Promise<void> {
    watched.isLoading = true
    try {
      while (watched.needsLoad && !watched.hasEnded) await this.#load(path, watched)
    } catch (error) {
      this.#end(path, watched, storeRefusal(error))
    }
    watched.isLoading = false
  }

  async #load(path: string, watched: Watched): Promise<void> {
    const { listeners, joining, row: known } = watched
    const joined = [...joining]
    joining.clear()
    watched.needsLoad = false
    const loaded = await this.#loads.load({ path, knownRev: known?.rev })
    const row = loaded.rev === known?.rev ? known : rowOf(loaded)
    watched.row = row
    for (const listener of row === known ? joined : listeners)
      if (listeners.has(listener) && !joining.has(listener)) listener.onRow(row)
  }

  #endAll(refusal: Refusal): void {
    for (const [path, watched] of this.#watched) this.#end(path, watched, refusal)
  }

  #end(path: string, watched: Watched, refusal: Refusal | null): void {
    if (watched.hasEnded) return
    watched.hasEnded = true
    clearTimeout(watched.timer)
    for (const listener of watched.listeners) listener.onEnd(refusal)
    watched.listeners.clear()
    this.#watched.delete(path)
    this.#poll.forget(path)
    if (this.#watched.size === 0) this.#poll.stop()
  }
}
