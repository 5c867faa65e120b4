import { LEVELS, SPAN } from '../../../discovery/core/registry/buckets.ts'
import type { Difference, Slot, SlotRange } from '../../../discovery/core/registry/buckets.ts'
import type { Digest, VerifiedRecord } from '../../../discovery/core/registry/fact.ts'
import { Members } from '../../../discovery/core/registry/members.ts'
import type { Member } from '../../../discovery/core/registry/members.ts'
import type { Entry, Pool, Pooled } from './pool.ts'

/** Notes that are copied together when the first of them changes. */
const pageSize = 1_024
/** The smallest parts of the span that two registries compare. */
const parts = 2 ** LEVELS.most

/**
 * What one core knows, as notes of which records of a pool it shows: 10,000 registries of 10,000 roots would need some
 * 40 GB. What does not show, or is not in the pool, is kept as every core keeps it; whoever asks sees no difference.
 */
export class SharedMembers extends Members {
  readonly #pool: Pool
  /** The pages of others that know the same. */
  readonly #shared: readonly Uint8Array[]
  /** For each entry of the pool the number of the record that shows; 0 when none does. */
  readonly #pages: Uint8Array[]
  /** Two sums for each part. */
  readonly #sums: Int32Array
  #count = 0
  #roots = 0
  #first = 0
  #second = 0

  /** `before`: what it knows from the beginning, and nobody changes any more. */
  constructor(pool: Pool, before?: SharedMembers) {
    super()
    this.#pool = pool
    this.#shared = before === undefined ? [] : before.#pages
    this.#pages = [...this.#shared]
    this.#sums = before === undefined ? new Int32Array(2 * parts) : before.#sums.slice()
    if (before === undefined) return
    this.#count = before.#count
    this.#roots = before.#roots
    this.#first = before.#first
    this.#second = before.#second
  }

  override get size(): number {
    return super.size + this.#count
  }

  override get rootCount(): number {
    return super.rootCount + this.#roots
  }

  override get digest(): Digest {
    const { count, sums } = super.digest
    return { count: count + this.#count, sums: [(sums[0] + this.#first) >>> 0, (sums[1] + this.#second) >>> 0] }
  }

  override get(peerId: string): Member | undefined {
    const entry = this.#pool.get(peerId)
    return (entry === undefined ? undefined : this.#shown(entry)) ?? super.get(peerId)
  }

  override *values(): Generator<Member> {
    yield* super.values()
    yield* this.#among(this.#pool.entries)
  }

  override *roots(): Generator<Member> {
    yield* super.roots()
    yield* this.#among(this.#pool.roots)
  }

  override *children(peerId: string): Generator<Member> {
    yield* super.children(peerId)
    yield* this.#among(this.#pool.children.get(peerId))
  }

  override *named(name: string): Generator<Member> {
    yield* super.named(name)
    yield* this.#among(this.#pool.names.get(name))
  }

  override *grouped(group: string): Generator<Member> {
    yield* super.grouped(group)
    yield* this.#among(this.#pool.groups.get(group))
  }

  override sums(level: number, from: number): Uint8Array {
    const bytes = super.sums(level, from)
    const sums = new DataView(bytes.buffer)
    const width = SPAN / 2 ** level
    const first = Math.floor(from / width)
    const each = parts >> level
    for (let range = first; range < 1 << level; range++) {
      const at = (range - first) * 8
      let a = sums.getInt32(at)
      let b = sums.getInt32(at + 4)
      for (let part = range * each; part < (range + 1) * each; part++) {
        a = (a + (this.#sums[2 * part] ?? 0)) | 0
        b = (b + (this.#sums[2 * part + 1] ?? 0)) | 0
      }
      sums.setInt32(at, a)
      sums.setInt32(at + 4, b)
    }
    // the first part counts from the position on
    const everything = { level: 0, bits: new Uint8Array([1]) }
    if (from === first * width) return bytes
    for (const { slots } of this.#pool.buckets.ranges(first * width, from, everything)) {
      for (const member of this.#among(slots as readonly Entry[])) {
        sums.setInt32(0, (sums.getInt32(0) - member.first) | 0)
        sums.setInt32(4, (sums.getInt32(4) - member.second) | 0)
      }
    }
    return bytes
  }

  override *ranges(from: number, until: number, difference: Difference): Generator<SlotRange> {
    // by those of the pool, which are many; the own ones of the same stretch are told with them
    let told = from
    for (const stretch of this.#pool.buckets.ranges(from, until, difference)) {
      const slots: Slot[] = []
      for (const entry of stretch.slots as readonly Entry[]) {
        const member = this.#shown(entry)
        if (member !== undefined) slots.push(member)
      }
      for (const own of super.ranges(told, stretch.until, difference)) slots.push(...own.slots)
      told = stretch.until
      if (slots.length > 0) yield { until: stretch.until, slots }
    }
    yield* super.ranges(told, until, difference)
  }

  override mutable(member: Member): Member {
    if (!isPooled(member) || this.#shown(member.entry) !== member) return member
    this.#note(member.entry, 0)
    const copy = super.insert(member.known, 0)
    super.show(copy)
    return copy
  }

  override insert(known: VerifiedRecord, now: number): Member {
    // a root always shows, which is when it is taken in
    if (known.record.parent !== undefined) return super.insert(known, now)
    return { hash: 0, shown: false, first: 0, second: 0, next: undefined, known, hiddenAt: now }
  }

  override show(member: Member): void {
    const { known, hiddenAt } = member
    const pooled = this.#pool.add(known)
    const own = super.get(known.record.peerId)
    if (pooled === undefined) super.show(own ?? super.insert(known, hiddenAt))
    else {
      if (own !== undefined) super.forget(own)
      this.#note(pooled.entry, pooled.number)
    }
    member.shown = true
  }

  override refresh(member: Member, known: VerifiedRecord): void {
    super.hide(member, 0)
    super.replace(member, known)
    this.show(member)
  }

  #shown({ index, versions }: Entry): Pooled | undefined {
    const number = this.#pages[(index / pageSize) | 0]?.[index % pageSize] ?? 0
    return number === 0 ? undefined : versions[number - 1]
  }

  *#among(entries: Iterable<Entry>): Generator<Pooled> {
    for (const entry of entries) {
      const member = this.#shown(entry)
      if (member !== undefined) yield member
    }
  }

  #note(entry: Entry, number: number): void {
    const before = this.#shown(entry)
    if (before !== undefined) this.#add(before, -1)
    const at = Math.floor(entry.index / pageSize)
    let page = this.#pages[at]
    if (page === undefined || page === this.#shared[at]) {
      page = page?.slice() ?? new Uint8Array(pageSize)
      this.#pages[at] = page
    }
    page[entry.index % pageSize] = number
    const after = this.#shown(entry)
    if (after !== undefined) this.#add(after, 1)
  }

  #add({ hash: place, first, second, known }: Pooled, times: 1 | -1): void {
    this.#count += times
    if (known.record.parent === undefined) this.#roots += times
    this.#first = (this.#first + times * first) | 0
    this.#second = (this.#second + times * second) | 0
    const part = 2 * (place >>> (32 - LEVELS.most))
    const sums = this.#sums
    sums[part] = (sums[part] ?? 0) + times * first
    sums[part + 1] = (sums[part + 1] ?? 0) + times * second
  }
}

function isPooled(member: Member): member is Pooled {
  return 'entry' in member
}

/** Members that many registries begin with, all of which show. */
export function membersOf(pool: Pool, records: Iterable<VerifiedRecord>): SharedMembers {
  const members = new SharedMembers(pool)
  for (const known of records) members.show(members.insert(known, 0))
  return members
}
