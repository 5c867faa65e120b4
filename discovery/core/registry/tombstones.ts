import type { Buckets, Slot } from './buckets.ts'
import { hashOf } from './digest.ts'
import type { EndNotice } from './fact.ts'
import { RoundRobin } from './round-robin.ts'

/** Marks an ended generation of an actor. */
export interface Tombstone extends Slot, Omit<EndNotice, 'age'> {
  /** When the end became known, on this machine's clock; may be negative. */
  readonly at: number
}

/**
 * Tombstones in insertion order, with a time to live. When full, those of never-seen actors are evicted first, so
 * forged notices cannot displace real ones.
 */
export class Tombstones {
  readonly #all = new Map<string, Tombstone>()
  readonly #neverSeen = new Set<string>()
  readonly #rounds = new RoundRobin(this.#all)
  readonly #ttl: number
  readonly #most: number
  readonly #buckets: Buckets

  constructor(ttl: number, most: number, buckets: Buckets) {
    this.#ttl = ttl
    this.#most = most
    this.#buckets = buckets
  }

  get size(): number {
    return this.#all.size
  }

  get(peerId: string): Tombstone | undefined {
    return this.#all.get(peerId)
  }

  values(): Iterable<Tombstone> {
    return this.#all.values()
  }

  /** Whether a tombstone of this age has expired. */
  isExpired(age: number): boolean {
    return age >= this.#ttl
  }

  /** @param witnessed whether the registry had the actor's record */
  add({ peerId, inc, rev, state, by, age }: EndNotice, now: number, witnessed: boolean): void {
    const known = witnessed || (this.#all.has(peerId) && !this.#neverSeen.has(peerId))
    // Reinsert to keep the map ordered by age.
    this.delete(peerId)
    const tombstone: Tombstone = {
      hash: hashOf(peerId),
      shown: false,
      first: 0,
      second: 0,
      next: undefined,
      peerId,
      inc,
      rev,
      state,
      by,
      at: now - age,
    }
    this.#all.set(peerId, tombstone)
    this.#buckets.put(tombstone)
    if (!known) this.#neverSeen.add(peerId)
    if (this.#all.size <= this.#most) return
    const [oldest] = this.#neverSeen.size > 0 ? this.#neverSeen : this.#all.keys()
    if (oldest !== undefined) this.delete(oldest)
  }

  delete(peerId: string): void {
    const tombstone = this.#all.get(peerId)
    if (tombstone === undefined) return
    this.#all.delete(peerId)
    this.#neverSeen.delete(peerId)
    this.#buckets.remove(tombstone)
  }

  /** Removes one batch of expired tombstones. */
  sweep(now: number): void {
    for (const [peerId, { at }] of this.#rounds.next()) if (this.isExpired(now - at)) this.delete(peerId)
  }
}

/** Converts a tombstone to an end notice with its current age. */
export function endOf({ peerId, inc, rev, state, by, at }: Tombstone, now: number): EndNotice {
  return { peerId, inc, rev, state, by, age: Math.max(0, now - at) }
}
