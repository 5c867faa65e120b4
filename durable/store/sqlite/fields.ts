// Queries in SQLite. select.ts and layout.ts write their SQL, and field-tables.ts runs it in the store's threads.
import { Semaphore } from '../../../node/async/semaphore.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { STORE_PAGE } from '../format.ts'
import type { FieldLayout, StoreFilter, StoreQuery } from '../store-queries.ts'
import { type FieldStore, StoreFailed } from '../store.ts'
import { layoutOf } from './layout.ts'
import { countSelect, pageSelect } from './select.ts'
import type { SqliteThread } from './thread.ts'

/** The threads in which one actor queries SQLite. Further queries wait. @limit Internal */
const SQLITE_READERS = 4

export class SqliteFields implements FieldStore, AsyncDisposable {
  readonly #writer: SqliteThread
  readonly #permits = new Semaphore(SQLITE_READERS, Infinity, Error)
  /** A slow query must not hold up commits, so each has a thread to itself. */
  readonly #readers: Promise<SqliteThread>[] = []
  readonly #idle: SqliteThread[] = []
  #isClosed = false

  constructor(writer: SqliteThread) {
    this.#writer = writer
  }

  async queryByFields(query: StoreQuery): ReturnType<FieldStore['queryByFields']> {
    const select = pageSelect(query)
    const { rows, stale } = await this.#read(async (reader) => await reader.run('query', select))
    const found = rows.map(({ path, rev, version, state, data }) => ({
      path,
      rev,
      version,
      state,
      values: JSON.parse(data) as Record<string, string>,
    }))
    return { rows: found, stale }
  }

  async countByFields(filter: StoreFilter): ReturnType<FieldStore['countByFields']> {
    const select = countSelect(filter)
    return await this.#read(async (reader) => await reader.run('count', select))
  }

  async staleKinds(versions: ReadonlyMap<string, number>): Promise<string[]> {
    return await this.#read(async (reader) => await reader.run('staleKinds', versions))
  }

  async setFields(rows: Parameters<FieldStore['setFields']>[0]): Promise<void> {
    await this.#writer.run('setFields', rows)
  }

  async indexFields(layout: FieldLayout): Promise<void> {
    await this.#writer.run('applyLayout', layoutOf(layout))
    // Commits get their turn between the slices.
    while (await this.#writer.run('sweepFields', layout.kind, STORE_PAGE)) await currentScope().checkpoint()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    // A reader that could not be opened has given its error to its query.
    await Promise.allSettled(this.#readers.splice(0).map(async (reader) => await (await reader)[Symbol.asyncDispose]()))
  }

  async #read<T>(use: (reader: SqliteThread) => Promise<T>): Promise<T> {
    await this.#permits.acquire(currentScope())
    try {
      const reader = this.#idle.pop() ?? (await this.#openReader())
      return await use(reader).finally(() => this.#idle.push(reader))
    } finally {
      this.#permits.release()
    }
  }

  async #openReader(): Promise<SqliteThread> {
    if (this.#isClosed) throw new StoreFailed(`${this.#writer.name} is closed`)
    const opening = this.#writer.another()
    this.#readers.push(opening)
    try {
      return await opening
    } catch (error) {
      void this.#readers.splice(this.#readers.indexOf(opening), 1)
      throw error
    }
  }
}
