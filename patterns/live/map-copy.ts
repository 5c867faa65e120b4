import { HybridClock } from '../../node/history/hybrid-clock.ts'
import type { Batch, Seen } from './feed.ts'
import { newWriter, type Row, rowId, Table } from './table.ts'

/**
 * One copy of a shared map: an observed-remove set without tombstones (Bieniusa et al., "An optimized conflict-free
 * replicated set", 2012). A row that a copy has seen and lacks was deleted or replaced.
 */
export class MapCopy {
  /** All rows. A key has several after concurrent sets. */
  readonly all = new Table()
  /** The row that counts for each key. */
  readonly shown = new Table()
  readonly seen = new Map<string, number>()
  /** Each key's rows, the latest first. */
  readonly #byKey = new Map<string, readonly Row[]>()
  readonly #writer = newWriter()
  readonly #clock: Pick<HybridClock, 'next' | 'observe'>

  constructor(clock: Pick<HybridClock, 'next' | 'observe'> = new HybridClock()) {
    this.#clock = clock
  }

  get(key: string): Row | undefined {
    return this.#byKey.get(key)?.[0]
  }

  hasRemoved(id: string): boolean {
    return covers(this.seen, id) && !this.all.rows.has(id)
  }

  /**
   * Replaces all rows of a key, and returns the write's id. A delete has one too, by which others can confirm it.
   *
   * @param what names the map in an error
   * @throws LimitExceeded
   */
  write(what: string, key: string, value: Uint8Array | undefined): [writer: string, counter: number] {
    const counter = (this.seen.get(this.#writer) ?? 0) + 1
    const row = value && { id: rowId(this.#writer, counter), key, value, stamp: this.#clock.next() }
    if (row !== undefined) this.shown.checkRoom(what, row, this.get(key))
    for (const { id } of this.#byKey.get(key) ?? []) this.#remove(id)
    if (row !== undefined) this.#add(row)
    this.#see([[this.#writer, counter]])
    return [this.#writer, counter]
  }

  /** Merges the next batch of another keeper. @param before what that keeper had seen at its last batch */
  merge({ added, removed, seen }: Batch, before: Seen): void {
    // A row that the other keeper has newly seen, and still has, is in this batch.
    const kept = new Set(added.map(({ id }) => id))
    const missing = this.#idsBetween(before, new Map(seen)).filter((id) => !kept.has(id))
    for (const id of [...removed, ...missing]) this.#remove(id)
    for (const row of added) if (!covers(this.seen, row.id)) this.#add(row)
    this.#see(seen)
  }

  /** Makes a mirror equal to its keeper. A merge would keep rows for ever whose keepers have all stopped. */
  copy({ added, removed, seen }: Batch, isSnapshot: boolean): void {
    if (isSnapshot) this.seen.clear()
    for (const id of isSnapshot ? [...this.all.rows.keys()] : removed) this.#remove(id)
    for (const row of added) this.#add(row)
    this.#see(seen)
  }

  /** Ids that include those of all rows here that `after` covers and `before` does not. It takes the shorter way. */
  #idsBetween(before: Seen, after: Seen): string[] {
    const spans = Array.from(after, ([writer, last]) => ({ writer, last, length: last - (before.get(writer) ?? 0) }))
    if (spans.reduce((sum, { length }) => sum + length, 0) > this.all.rows.size)
      return [...this.all.rows.keys()].filter((id) => covers(after, id) && !covers(before, id))
    return spans.flatMap(({ writer, last, length }) => Array.from({ length }, (_, back) => rowId(writer, last - back)))
  }

  #add(row: Row): void {
    this.#clock.observe(row.stamp)
    this.all.add(row)
    this.#setRows(row.key, [...(this.#byKey.get(row.key) ?? []), row].toSorted(latestFirst))
  }

  #remove(id: string): void {
    const row = this.all.rows.get(id)
    if (row === undefined) return
    this.all.delete(id)
    this.#setRows(
      row.key,
      this.#byKey.get(row.key)!.filter((other) => other !== row),
    )
  }

  #setRows(key: string, rows: readonly Row[]): void {
    const [former, latest] = [this.get(key), rows[0]]
    if (latest === undefined) this.#byKey.delete(key)
    else this.#byKey.set(key, rows)
    if (former !== undefined && former !== latest) this.shown.delete(former.id)
    if (latest !== undefined) this.shown.add(latest)
  }

  #see(counters: Batch['seen']): void {
    const risen = counters.filter(([writer, counter]) => counter > (this.seen.get(writer) ?? 0))
    for (const [writer, counter] of risen) this.seen.set(writer, counter)
    // The counters in this copy's feeds confirm the writes of others.
    if (risen.length > 0) this.all.wakeReaders()
  }
}

/** Whether a copy has seen the write with this id. */
export function covers(seen: Seen, id: string): boolean {
  const dot = id.indexOf('.')
  return (seen.get(id.slice(0, dot)) ?? 0) >= Number(id.slice(dot + 1))
}

function latestFirst(one: Row, other: Row): number {
  return `${one.stamp}${one.id}` > `${other.stamp}${other.id}` ? -1 : 1
}
