import type { ActorRecord } from '../../records/record.ts'
import { differenceOf, type Difference } from './buckets.ts'
import type { Change, Merge } from './change.ts'
import type { Digest, EndNotice, Fact, VerifiedRecord } from './fact.ts'
import { coreLimits, type CoreLimits } from './limits.ts'
import { Members, type Member } from './members.ts'
import { endOf, Tombstones, type Tombstone } from './tombstones.ts'
import { compareAge, compareBytes, compareGenerations, compareVersions, type Generation } from './version.ts'
import { Visibility } from './visibility.ts'

/** Retention times in milliseconds. */
export interface RegistryTimes {
  readonly tombstoneTtl: number
  readonly hiddenTtl: number
}

const rank = { dead: 1, left: 2 } as const
const nothing: readonly never[] = []

/**
 * All known actors, merged from signed records and end notices.
 *
 * The facts about a peer id are totally ordered: by generation `(inc, rev)`, then `left` over `dead` over any record,
 * then by `seq`. The registry keeps the highest, so merging is commutative, associative and idempotent (a join
 * semilattice; Shapiro et al., "Conflict-free Replicated Data Types", 2011).
 *
 * `Visibility` derives which records are visible.
 */
export class Registry {
  readonly #members: Members
  readonly #visibility: Visibility
  readonly #tombstones: Tombstones
  readonly #times: RegistryTimes
  readonly #limits: CoreLimits

  /** @param members the initial content; default empty */
  constructor(times: RegistryTimes, limits: CoreLimits = coreLimits, members = new Members()) {
    this.#times = times
    this.#limits = limits
    this.#members = members
    this.#tombstones = new Tombstones(times.tombstoneTtl, limits.tombstones, members.buckets)
    this.#visibility = new Visibility(members, limits)
  }

  /** The digest over all visible actors. */
  get digest(): Digest {
    return this.#members.digest
  }

  /** The number of records, including hidden ones. */
  get size(): number {
    return this.#members.size
  }

  /** The number of tombstones. */
  get ended(): number {
    return this.#tombstones.size
  }

  /** The record of a visible actor. */
  get(peerId: string): ActorRecord | undefined {
    const member = this.#members.get(peerId)
    return member?.shown === true ? member.known.record : undefined
  }

  /** Whether a peer is a visible root. */
  hasRoot(peerId: string): boolean {
    const record = this.get(peerId)
    return record !== undefined && record.parent === undefined
  }

  /** The record kept for a peer id, visible or not. */
  stored(peerId: string): VerifiedRecord | undefined {
    return this.#members.get(peerId)?.known
  }

  tombstone(peerId: string): Tombstone | undefined {
    return this.#tombstones.get(peerId)
  }

  /** All tombstones, oldest first. */
  ends(): Iterable<Tombstone> {
    return this.#tombstones.values()
  }

  /** The actors of a name that can be called, oldest first. */
  find(name: string): ActorRecord[] {
    return this.#callable(this.#members.named(name))
  }

  /** The actors of a group that can be called, oldest first. */
  members(group: string): ActorRecord[] {
    return this.#callable(this.#members.grouped(group))
  }

  /** All visible actors, in no order. */
  *actors(): Generator<ActorRecord> {
    for (const { shown, known } of this.#members.values()) if (shown) yield known.record
  }

  /** How many roots are visible. */
  get rootCount(): number {
    return this.#members.rootCount
  }

  /** All visible roots, in no order. */
  *roots(): Generator<ActorRecord> {
    for (const { known } of this.#members.roots()) yield known.record
  }

  /** The oldest roots that are up, oldest first: the committee of an election. */
  oldestRoots(): readonly ActorRecord[] {
    return this.#visibility.oldestRoots()
  }

  /** The whole registry as facts: visible actors, parents before children, then tombstones. */
  *facts(now: number): Generator<Fact> {
    const queue: Member[] = [...this.#members.roots()]
    for (let index = 0; index < queue.length; index++) {
      const member = queue[index]
      if (member?.shown !== true) continue
      yield { kind: 'record', known: member.known }
      for (const child of this.#members.children(member.known.record.peerId)) queue.push(child)
    }
    for (const tombstone of this.#tombstones.values()) {
      const fact = this.#endFact(tombstone, now)
      if (fact !== undefined) yield fact
    }
  }

  /** See `Buckets.sums`. */
  sums(level: number, from: number): Uint8Array {
    return this.#members.sums(level, from)
  }

  /** The ranges in which another registry's sums differ. */
  compare(level: number, from: number, theirs: Uint8Array): Difference {
    return differenceOf(this.#members.sums(level, from), theirs, level, from)
  }

  /** Yields the facts of each differing range, with the position at which it ends. */
  *difference(
    from: number,
    until: number,
    difference: Difference,
    now: number,
  ): Generator<{ readonly until: number; readonly facts: Fact[] }> {
    for (const range of this.#members.ranges(from, until, difference)) {
      const facts: Fact[] = []
      for (const slot of range.slots) {
        const fact = 'known' in slot ? recordFact(slot as Member) : this.#endFact(slot as Tombstone, now)
        if (fact !== undefined) facts.push(fact)
      }
      if (facts.length > 0) yield { until: range.until, facts }
    }
  }

  /** Merges a verified record. */
  mergeRecord(known: VerifiedRecord, now: number): Merge {
    const { record } = known
    if (record.status === 'left') {
      const { peerId, inc, rev } = record
      return this.mergeEnd({ peerId, inc, rev, state: 'left', by: peerId, age: 0 }, now)
    }
    const tombstone = this.#tombstones.get(record.peerId)
    if (tombstone !== undefined && compareGenerations(record, tombstone) <= 0) {
      return { outcome: 'accused', changes: nothing }
    }
    const member = this.#members.get(record.peerId)
    if (member !== undefined) {
      // Break ties by bytes, so that registries converge even if an actor signs two records with one version.
      const order =
        compareVersions(record, member.known.record) ||
        compareBytes(known.signed.bytes, member.known.signed.bytes) ||
        compareBytes(known.signed.signature, member.known.signed.signature)
      if (order === 0) return { outcome: 'same', changes: nothing }
      if (order < 0) return { outcome: 'older', changes: nothing }
    } else if (!this.#makeRoom()) {
      return { outcome: 'full', changes: nothing }
    }
    this.#tombstones.delete(record.peerId)
    const changes: Change[] = []
    this.#visibility.put(known, now, changes)
    return { outcome: 'new', changes }
  }

  mergeEnd(end: EndNotice, now: number): Merge {
    if (this.#tombstones.isExpired(end.age)) return { outcome: 'older', changes: nothing }
    const tombstone = this.#tombstones.get(end.peerId)
    if (tombstone !== undefined) {
      const order = compareGenerations(end, tombstone) || rank[end.state] - rank[tombstone.state]
      if (order <= 0) return { outcome: order === 0 ? 'same' : 'older', changes: nothing }
    }
    const member = this.#members.get(end.peerId)
    if (member !== undefined && compareGenerations(end, member.known.record) < 0)
      return { outcome: 'older', changes: nothing }
    if (!this.isPlausible(end)) return { outcome: 'incredible', changes: nothing }
    this.#tombstones.add(end, now, member !== undefined)
    const changes: Change[] = []
    if (member !== undefined) this.#visibility.remove(member, end.state, now, changes)
    return { outcome: 'new', changes }
  }

  /** Removes a `dead` tombstone, so that the actor's record is accepted again. */
  revive(peerId: string): void {
    if (this.#tombstones.get(peerId)?.state === 'dead') this.#tombstones.delete(peerId)
  }

  /**
   * Whether an accusation's generation is plausible. A very high one needs a matching signed record. Otherwise forged
   * accusations could exhaust an actor's version numbers.
   */
  isPlausible({ peerId, inc, rev }: Generation & { readonly peerId: string }): boolean {
    if (inc <= this.#limits.inc && rev <= this.#limits.rev) return true
    const record = this.#members.get(peerId)?.known.record
    return record !== undefined && compareGenerations({ inc, rev }, record) <= 0
  }

  /** Removes one batch of expired tombstones and hidden records. */
  sweep(now: number): void {
    this.#tombstones.sweep(now)
    for (const member of this.#members.someHidden()) {
      if (now - member.hiddenAt >= this.#times.hiddenTtl) this.#members.forget(member)
    }
  }

  #callable(members: Iterable<Member>): ActorRecord[] {
    const found: ActorRecord[] = []
    for (const { known } of members) if (known.record.status === 'up') found.push(known.record)
    return found.sort(compareAge)
  }

  #endFact(tombstone: Tombstone, now: number): Fact | undefined {
    const end = endOf(tombstone, now)
    return this.#tombstones.isExpired(end.age) ? undefined : { kind: 'end', end }
  }

  #makeRoom(): boolean {
    if (this.#members.size < this.#limits.members) return true
    for (const member of this.#members.hidden()) {
      this.#members.forget(member)
      return true
    }
    return false
  }
}

function recordFact({ shown, known }: Member): Fact | undefined {
  return shown ? { kind: 'record', known } : undefined
}
