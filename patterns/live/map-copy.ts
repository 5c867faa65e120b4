import { HybridClock } from '../../node/history/hybrid-clock.ts'
import type { Batch } from './feed.ts'
import { newWriter, type Row, rowId, type Seen, Table } from './table.ts'
import { includes, type Witness, withWitness } from './witness.ts'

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
  /** They carry deletes past the end of their keepers. One goes when this copy has seen as much. */
  witnesses: readonly Witness[] = []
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
    const counter = this.#nextCounter()
    const row = value && { id: rowId(this.#writer, counter), key, value, stamp: this.#clock.next() }
    if (row !== undefined) this.shown.checkRoom(what, row, this.get(key))
    for (const { id } of this.#byKey.get(key) ?? []) this.#remove(id)
    if (row !== undefined) this.#add(row)
    this.#see([[this.#writer, counter]])
    return [this.#writer, counter]
  }

  /** Merges the next batch of another keeper. @param before what that keeper had seen at its last batch */
  merge({ added, removed, seen, witnesses }: Batch, before: Seen): void {
    // A row that the other keeper has newly seen, and still has, is in this batch.
    const kept = new Set(added.map(({ id }) => id))
    const missing = this.#idsBetween(before, new Map(seen)).filter((id) => !kept.has(id))
    for (const id of [...removed, ...missing]) this.#remove(id)
    for (const row of added) if (!covers(this.seen, row.id)) this.#add(row)
    this.#see(seen)
    this.hear(witnesses, added)
  }

  /** A keeper takes witnesses, and removes what any has seen deleted. @param unchecked the rows that have just come */
  hear(witnesses: readonly Witness[], unchecked: readonly Row[] = []): void {
    const before = this.witnesses
    for (const witness of witnesses)
      if (!includes(this.seen, witness.seen)) this.witnesses = withWitness(this.witnesses, witness)
    if (this.witnesses !== before) this.all.wakeReaders()
    // The removal takes a counter, so that a copy which has seen as much as this one lacks those rows too.
    if (this.#removeDeleted(this.witnesses !== before ? this.all.rows.values() : unchecked))
      this.#see([[this.#writer, this.#nextCounter()]])
  }

  /** A mirror keeps a witness of its present state, unless no row was ever removed. */
  testify(from: string): void {
    if (this.seen.values().reduce((sum, counter) => sum + counter, 0) === this.all.rows.size) return
    const witness = { seen: new Map(this.seen), keys: new Set(this.#byKey.keys()), from, at: Date.now() }
    this.witnesses = withWitness(this.witnesses, witness)
  }

  /** Makes a mirror equal to its keeper, less what it saw deleted. A merge would keep the rows of a map that has ended. */
  copy({ added, removed, seen }: Batch, isSnapshot: boolean): void {
    if (isSnapshot) this.seen.clear()
    for (const id of isSnapshot ? [...this.all.rows.keys()] : removed) this.#remove(id)
    for (const row of added) this.#add(row)
    this.#removeDeleted(added)
    this.#see(seen)
  }

  #nextCounter(): number {
    return (this.seen.get(this.#writer) ?? 0) + 1
  }

  /** Returns whether a witness has seen the delete of any of these rows. */
  #removeDeleted(rows: Iterable<Row>): boolean {
    const before = this.all.rows.size
    for (const { id, key } of rows)
      if (this.witnesses.some(({ seen, keys }) => !keys.has(key) && covers(seen, id))) this.#remove(id)
    return this.all.rows.size < before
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
    this.witnesses = this.witnesses.filter(({ seen }) => !includes(this.seen, seen))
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
