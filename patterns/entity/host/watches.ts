import { Condition } from '../../../node/async/condition.ts'
import { currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import type { Kind } from '../kind.ts'
import { ENTITY_POLL_MS, type Refusal, type Reply } from '../protocol.ts'
import { type Loads, storeRefusal } from './batches.ts'
import { type Row, rowOf } from './cache.ts'
import { refuseNewer, stateOf } from './transaction.ts'

/** One key and its watchers. */
class Watched {
  readonly changed = new Condition()
  watchers = 0
  row: Row | undefined
  /** Set when the streams must end: null after a move or a drain. */
  end: Refusal | null | undefined
  /** Loads that were asked for, and the last of those that has been answered. */
  asked = 0
  answered = 0
}

/** Streams committed states. They come only from the store, and from one load at a time, so they never go back. */
export class Watches {
  readonly #loads: Loads
  readonly #watched = new Map<string, Watched>()
  #poll: NodeJS.Timeout | undefined

  constructor(loads: Loads) {
    this.#loads = loads
  }

  async *watch(kind: Kind, path: string): AsyncGenerator<Reply, void> {
    const scope = currentScope()
    const watched = this.#watched.get(path) ?? new Watched()
    this.#watched.set(path, watched)
    watched.watchers += 1
    this.#poll ??= setInterval(() => this.#watched.keys().forEach((one) => this.refresh(one)), ENTITY_POLL_MS).unref()
    this.refresh(path)
    // The first state is not older than the watch.
    const first = watched.asked
    try {
      for (let sent: Row | undefined; ;) {
        const hasNews = (): boolean => watched.end !== undefined || (watched.answered >= first && watched.row !== sent)
        await untilCancelled(scope, watched.changed.until(hasNews))
        if (watched.end === null) return
        const refusal = watched.end ?? refuseNewer(kind, path, watched.row!.version)
        if (refusal !== undefined) return yield refusal
        sent = watched.row!
        yield [stateOf(kind, sent)]
      }
    } finally {
      watched.watchers -= 1
      if (watched.watchers === 0) this.#end(path, watched, null)
    }
  }

  /** Reads a key again, if it is watched. */
  refresh(path: string): void {
    const watched = this.#watched.get(path)
    if (watched === undefined) return
    const isLoading = watched.asked !== watched.answered
    watched.asked += 1
    if (!isLoading) void this.#load(path, watched)
  }

  /** Ends streams, which their callers then open elsewhere. */
  end(hasMoved: (path: string) => boolean): void {
    for (const [path, watched] of this.#watched) if (hasMoved(path)) this.#end(path, watched, null)
  }

  async #load(path: string, watched: Watched): Promise<void> {
    try {
      while (watched.answered < watched.asked && watched.end === undefined) {
        const { asked, row } = watched
        const loaded = await this.#loads.load({ path, knownRev: row?.rev })
        if (loaded.rev !== row?.rev) watched.row = rowOf(loaded)
        watched.answered = asked
        watched.changed.notify()
      }
    } catch (error) {
      this.#end(path, watched, storeRefusal(error))
    }
  }

  #end(path: string, watched: Watched, end: Refusal | null): void {
    if (watched.end !== undefined) return
    watched.end = end
    watched.changed.notify()
    this.#watched.delete(path)
    if (this.#watched.size > 0) return
    clearInterval(this.#poll)
    this.#poll = undefined
  }
}
