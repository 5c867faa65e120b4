import { randomBytes } from 'node:crypto'
import { Condition } from '../../node/async/condition.ts'
import { LimitExceeded } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'

/** Entries of a shared map, or of one actor in a presence. The call that would add more throws. @limit Live state */
const MAX_LIVE_ENTRIES = 100_000
/** The keys and encoded values of those entries. @limit Live state */
const MAX_LIVE_BYTES = 16 * 2 ** 20

/** An entry as it is kept and sent. It never changes. */
export interface Row {
  /** Its writer and that writer's counter; see {@link rowId}. */
  readonly id: string
  readonly key: string
  readonly value: Uint8Array
  /** In a map, the writer's `HybridClock`. */
  readonly stamp?: string
}

/** By writer, the highest counter that a copy of a map has seen. */
export type Seen = ReadonlyMap<string, number>

/** The changes that a reader has yet to get, by id. */
interface Unread {
  readonly added: Map<string, Row>
  readonly removed: Map<string, Row>
  isDue: boolean
}

/** A set of rows whose changes can be followed. */
export class Table {
  readonly #rows = new Map<string, Row>()
  readonly #readers = new Set<Unread>()
  readonly #changed = new Condition()
  #bytes = 0

  get rows(): ReadonlyMap<string, Row> {
    return this.#rows
  }

  get figures(): { entries: number; bytes: number } {
    return { entries: this.#rows.size, bytes: this.#bytes }
  }

  /** @throws LimitExceeded if the row would make the table grow beyond its bounds */
  checkRoom(what: string, row: Row, replaced?: Row): void {
    const growth = sizeOf(row) - (replaced === undefined ? 0 : sizeOf(replaced))
    if (replaced === undefined && this.#rows.size >= MAX_LIVE_ENTRIES)
      throw new LimitExceeded('MAX_LIVE_ENTRIES', `${what} has ${MAX_LIVE_ENTRIES} entries: remove some first`)
    if (growth > 0 && this.#bytes + growth > MAX_LIVE_BYTES)
      throw new LimitExceeded('MAX_LIVE_BYTES', `${what} would have over ${MAX_LIVE_BYTES} bytes: remove some entries`)
  }

  add(row: Row): void {
    if (this.#rows.has(row.id)) return
    this.#rows.set(row.id, row)
    this.#bytes += sizeOf(row)
    for (const { added, removed } of this.#readers) if (!removed.delete(row.id)) added.set(row.id, row)
    this.wakeReaders()
  }

  delete(id: string): void {
    const row = this.#rows.get(id)
    if (row === undefined) return
    this.#rows.delete(id)
    this.#bytes -= sizeOf(row)
    for (const { added, removed } of this.#readers) if (!added.delete(id)) removed.set(id, row)
    this.wakeReaders()
  }

  /** Makes each reader's next item due, even if it is empty. */
  wakeReaders(): void {
    for (const reader of this.#readers) reader.isDue = true
    this.#changed.notify()
  }

  /**
   * Yields all rows, and then the changes. A row that comes and goes between two items is in neither, so a stuck reader
   * holds at most the rows of its last item's time and of the present. A cancel point.
   *
   * @param shape makes an item, in the same tick in which its changes are taken; undefined skips it
   * @param ready is awaited before each item
   */
  async *follow<Item>(
    shape: (added: Row[], removed: Row[]) => Item | undefined,
    ready?: () => Promise<unknown>,
  ): AsyncGenerator<Item, never> {
    const unread: Unread = { added: new Map(this.#rows), removed: new Map(), isDue: true }
    this.#readers.add(unread)
    try {
      for (;;) {
        await untilCancelled(
          currentScope(),
          this.#changed.until(() => unread.isDue),
        )
        await ready?.()
        unread.isDue = false
        const item = shape(takeAll(unread.added), takeAll(unread.removed))
        if (item !== undefined) yield item
      }
    } finally {
      this.#readers.delete(unread)
      // This ends a cancelled reader's wait.
      unread.isDue = true
      this.#changed.notify()
    }
  }
}

/** A writer is one actor's use of one name. A host keeps its peer id through a restart, so that cannot serve. */
export function newWriter(): string {
  return randomBytes(9).toString('base64url')
}

export function rowId(writer: string, counter: number): string {
  return `${writer}.${counter}`
}

function sizeOf({ key, value }: Row): number {
  return Buffer.byteLength(key) + value.length
}

function takeAll(rows: Map<string, Row>): Row[] {
  const all = [...rows.values()]
  rows.clear()
  return all
}
