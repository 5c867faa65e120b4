import { Buckets, type Difference, type Slot, type SlotRange } from './buckets.ts'
import { hashVersion, hashOf } from './digest.ts'
import type { Digest, VerifiedRecord } from './fact.ts'
import { RoundRobin } from './round-robin.ts'

/** A stored record. It is `shown` while the actor and all its ancestors are alive. */
export interface Member extends Slot {
  known: VerifiedRecord
  /** When it was last hidden; only read while it is not shown. */
  hiddenAt: number
}

/**
 * Stores records, indexed by peer id, name, group, parent and bucket. Hidden records can be found only by peer id and
 * parent. `Visibility` decides which are hidden.
 */
export class Members {
  /** Shared with the tombstones, which are synced together with the records. */
  readonly buckets = new Buckets()
  readonly #all = new Map<string, Member>()
  readonly #children = new Multimap<Member>()
  // Names and groups are keyed in Unicode NFC, so that look-ups match either spelling of an accent.
  readonly #names = new Multimap<Member>()
  readonly #groups = new Multimap<Member>()
  readonly #roots = new Map<string, Member>()
  readonly #hidden = new Map<string, Member>()
  readonly #rounds = new RoundRobin(this.#hidden)

  get size(): number {
    return this.#all.size
  }

  get rootCount(): number {
    return this.#roots.size
  }

  /** Covers all visible members. */
  get digest(): Digest {
    return this.buckets.digest
  }

  get(peerId: string): Member | undefined {
    return this.#all.get(peerId)
  }

  values(): Iterable<Member> {
    return this.#all.values()
  }

  /** The visible roots. */
  roots(): Iterable<Member> {
    return this.#roots.values()
  }

  children(peerId: string): Iterable<Member> {
    return this.#children.get(peerId)
  }

  named(name: string): Iterable<Member> {
    return this.#names.get(name.normalize())
  }

  grouped(group: string): Iterable<Member> {
    return this.#groups.get(group.normalize())
  }

  /** Hidden members, longest hidden first. */
  hidden(): Iterable<Member> {
    return this.#hidden.values()
  }

  /** The next round-robin batch of hidden members. */
  *someHidden(): Generator<Member> {
    for (const [, member] of this.#rounds.next()) yield member
  }

  sums(level: number, from: number): Uint8Array {
    return this.buckets.sums(level, from)
  }

  ranges(from: number, until: number, difference: Difference): Iterable<SlotRange> {
    return this.buckets.ranges(from, until, difference)
  }

  /** Adds a new actor as hidden. */
  insert(known: VerifiedRecord, now: number): Member {
    const { peerId } = known.record
    const hash = hashOf(peerId)
    const member = { hash, shown: false, first: 0, second: 0, next: undefined, known, hiddenAt: now }
    this.#all.set(peerId, member)
    this.buckets.put(member)
    this.#attach(member)
    return member
  }

  /** Replaces a hidden member's record. */
  replace(member: Member, known: VerifiedRecord): void {
    this.#detach(member)
    member.known = known
    this.#attach(member)
  }

  /** Replaces a visible member's record. The name, groups and parent must be unchanged. */
  refresh(member: Member, known: VerifiedRecord): void {
    const { record, signed } = known
    member.known = known
    this.buckets.hide(member)
    this.buckets.show(member, hashVersion(record.peerId, record, signed.signature))
  }

  show(member: Member): void {
    const { record, signed } = member.known
    this.#hidden.delete(record.peerId)
    this.buckets.show(member, hashVersion(record.peerId, record, signed.signature))
    this.#names.add(record.name.normalize(), member)
    for (const group of record.meta.groups ?? []) this.#groups.add(group.normalize(), member)
    if (record.parent === undefined) this.#roots.set(record.peerId, member)
  }

  hide(member: Member, now: number): void {
    const { record } = member.known
    member.hiddenAt = now
    this.#hidden.set(record.peerId, member)
    this.buckets.hide(member)
    this.#names.delete(record.name.normalize(), member)
    for (const group of record.meta.groups ?? []) this.#groups.delete(group.normalize(), member)
    if (record.parent === undefined) this.#roots.delete(record.peerId)
  }

  /** Removes a hidden member. */
  forget(member: Member): void {
    this.#detach(member)
    const { peerId } = member.known.record
    this.#hidden.delete(peerId)
    this.#all.delete(peerId)
    this.buckets.remove(member)
  }

  #attach(member: Member): void {
    const { peerId, parent } = member.known.record
    this.#hidden.set(peerId, member)
    if (parent !== undefined) this.#children.add(parent, member)
  }

  #detach(member: Member): void {
    const { parent } = member.known.record
    if (parent !== undefined) this.#children.delete(parent, member)
  }
}

/** A map from keys to sets of values. */
export class Multimap<Value extends object> {
  readonly #values = new Map<string, Set<Value>>()

  add(key: string, value: Value): void {
    this.#values.getOrInsertComputed(key, () => new Set()).add(value)
  }

  delete(key: string, value: Value): void {
    const values = this.#values.get(key)
    values?.delete(value)
    if (values?.size === 0) this.#values.delete(key)
  }

  /** A key's values in insertion order. */
  get(key: string): Iterable<Value> {
    return this.#values.get(key) ?? []
  }
}
