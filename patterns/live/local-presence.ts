import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { PRESENCE_PREFIX } from './entries.ts'
import type { Batch } from './feed.ts'
import { Follower, type Source } from './follower.ts'
import { addLiveStats } from './stats.ts'
import { newWriter, rowId, Table } from './table.ts'

/** One actor's part of a presence. It follows the others only from its first read. */
export class LocalPresence {
  /** This actor's entries. */
  readonly own = new Table()
  /** The entries of all actors. */
  readonly shown = new Table()
  readonly #runtime: ActorRuntime
  readonly #name: string
  readonly #writer = newWriter()
  /** The ids of each source's rows. */
  readonly #ids = new Map<Source, Set<string>>()
  #counter = 0
  #follower: Follower | undefined

  constructor(runtime: ActorRuntime, name: string) {
    this.#runtime = runtime
    this.#name = name
  }

  /** Returns a function that removes the entry. @throws LimitExceeded */
  add(key: string, value: Uint8Array): () => void {
    const row = { id: rowId(this.#writer, this.#counter + 1), key, value }
    this.own.checkRoom(`this actor's part of the presence '${this.#name}'`, row)
    if (this.#counter === 0) this.#announce()
    this.#counter += 1
    this.own.add(row)
    this.shown.add(row)
    return () => {
      this.own.delete(row.id)
      this.shown.delete(row.id)
    }
  }

  async synced(): Promise<void> {
    this.#follower ??= new Follower(this.#runtime, {
      name: this.#name,
      role: 'presence',
      apply: (batch, source, isSnapshot) => this.#apply(batch, source, isSnapshot),
      forget: (source) => this.#forget(source),
    })
    await this.#follower.untilSynced()
  }

  /** The actor stays in the group for life, so that no later entry waits for gossip. Its users outlast a drain's start. */
  #announce(): void {
    this.#runtime.discovery.metadata.join(PRESENCE_PREFIX + this.#name, { outlastsDrain: true })
    addLiveStats(this.#runtime, () => ({ type: 'presence', name: this.#name, ...this.own.figures }))
  }

  #apply({ added, removed }: Batch, source: Source, isSnapshot: boolean): void {
    if (isSnapshot) this.#forget(source)
    const ids = this.#ids.getOrInsertComputed(source, () => new Set())
    for (const id of removed) if (ids.delete(id)) this.shown.delete(id)
    for (const row of added) {
      ids.add(row.id)
      this.shown.add(row)
    }
  }

  #forget(source: Source): void {
    for (const id of this.#ids.get(source) ?? []) this.shown.delete(id)
    this.#ids.delete(source)
    // A watch must learn of a refusal.
    this.shown.wakeReaders()
  }
}
