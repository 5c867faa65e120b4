import type { VersionHash } from './digest.ts'
import type { Digest } from './fact.ts'

/** The size of the hash space. Positions on the wire are within it. */
export const SPAN = 65_536
const SPAN_BITS = 16

/** A bucket entry. Its position is a hash of the peer id, so it is the same in every registry. */
export interface Slot {
  /** 32 bits, the upper 16 of which are its position. */
  readonly hash: number
  shown: boolean
  /** Its contribution to the bucket's sums; 0 while hidden. */
  first: number
  second: number
  next: Slot | undefined
}

/** Buckets that differ between two registries: one bit for each of `2 ** level` equal parts of the span. */
export interface Difference {
  readonly level: number
  readonly bits: Uint8Array
}

/** The slots in a range of positions that ends at `until`. */
export interface SlotRange {
  readonly until: number
  readonly slots: readonly Slot[]
}

/** Registries compare `2 ** level` buckets, with the level in this range. */
export const LEVELS = { least: 4, most: 11 } as const

const smallest = 4
const largest = 12
/** Slots in a bucket on average before the table doubles. */
const load = 8
/** Bytes of one bucket's two sums. */
const sumBytes = 8

/**
 * A hash table of registry entries, with checksums of the visible versions in each bucket.
 *
 * Two registries compare the sums of equal ranges and exchange only the ranges that differ. Sums are additive, so the
 * tables need not have the same number of buckets.
 */
export class Buckets {
  #bits = smallest
  #size = 0
  #shown = 0
  #first = 0
  #second = 0
  #heads: (Slot | undefined)[] = Array.from({ length: 2 ** smallest })
  #sums = new Int32Array(2 ** (smallest + 1))

  /** Covers all visible slots. */
  get digest(): Digest {
    return { count: this.#shown, sums: [this.#first >>> 0, this.#second >>> 0] }
  }

  /** Inserts a hidden slot. */
  put(slot: Slot): void {
    if (this.#size >= load * this.#heads.length && this.#bits < largest) this.#double()
    this.#size++
    this.#insert(slot)
  }

  remove(slot: Slot): void {
    this.hide(slot)
    const bucket = this.#bucketOf(slot.hash)
    let at = this.#heads[bucket]
    if (at === slot) this.#heads[bucket] = slot.next
    else {
      while (at !== undefined && at.next !== slot) at = at.next
      if (at === undefined) return
      at.next = slot.next
    }
    slot.next = undefined
    this.#size--
  }

  /** Adds the slot to the sums. */
  show(slot: Slot, [first, second]: VersionHash): void {
    if (slot.shown) return
    slot.shown = true
    slot.first = first
    slot.second = second
    this.#shown++
    this.#count(slot, first, second)
  }

  hide(slot: Slot): void {
    if (!slot.shown) return
    slot.shown = false
    this.#shown--
    this.#count(slot, -slot.first, -slot.second)
    slot.first = 0
    slot.second = 0
  }

  /** The sums of `2 ** level` equal ranges, counting only positions from `from` on. */
  sums(level: number, from: number): Uint8Array {
    const part = SPAN_BITS - level
    const first = from >> part
    const bytes = new Uint8Array(((1 << level) - first) * sumBytes)
    const view = new DataView(bytes.buffer)
    const add = (position: number, a: number, b: number): void => {
      const at = ((position >> part) - first) * sumBytes
      view.setInt32(at, view.getInt32(at) + a)
      view.setInt32(at + 4, view.getInt32(at + 4) + b)
    }
    const width = SPAN_BITS - this.#bits
    for (let bucket = from >> width; bucket < this.#heads.length; bucket++) {
      const start = bucket << width
      if (width <= part && start >= from) add(start, this.#sums[2 * bucket] ?? 0, this.#sums[2 * bucket + 1] ?? 0)
      else {
        for (let slot = this.#heads[bucket]; slot !== undefined; slot = slot.next) {
          const position = slot.hash >>> 16
          if (position >= from && slot.shown) add(position, slot.first, slot.second)
        }
      }
    }
    return bytes
  }

  /** Yields the differing ranges. Each must be sent whole; a later page can resume at its `until`. */
  *ranges(from: number, until: number, difference: Difference): Generator<SlotRange> {
    const width = SPAN_BITS - Math.max(this.#bits, difference.level)
    for (let start = from; start < until;) {
      const end = Math.min(until, ((start >> width) + 1) << width)
      if (differsAt(difference, start)) {
        const slots = this.#between(start, end)
        if (slots.length > 0) yield { until: end, slots }
      }
      start = end
    }
  }

  #between(from: number, until: number): Slot[] {
    const slots: Slot[] = []
    for (let slot = this.#heads[this.#bucketOf(from << 16)]; slot !== undefined; slot = slot.next) {
      const position = slot.hash >>> 16
      if (position >= from && position < until) slots.push(slot)
    }
    return slots
  }

  #bucketOf(hash: number): number {
    return hash >>> (32 - this.#bits)
  }

  #insert(slot: Slot): void {
    const bucket = this.#bucketOf(slot.hash)
    slot.next = this.#heads[bucket]
    this.#heads[bucket] = slot
    this.#add(bucket, slot.first, slot.second)
  }

  #count(slot: Slot, first: number, second: number): void {
    this.#first = (this.#first + first) | 0
    this.#second = (this.#second + second) | 0
    this.#add(this.#bucketOf(slot.hash), first, second)
  }

  #add(bucket: number, first: number, second: number): void {
    const sums = this.#sums
    sums[2 * bucket] = (sums[2 * bucket] ?? 0) + first
    sums[2 * bucket + 1] = (sums[2 * bucket + 1] ?? 0) + second
  }

  #double(): void {
    const before = this.#heads
    this.#bits++
    this.#heads = Array.from({ length: 2 ** this.#bits })
    this.#sums = new Int32Array(2 ** (this.#bits + 1))
    for (const head of before) {
      for (let slot = head; slot !== undefined;) {
        const { next } = slot
        this.#insert(slot)
        slot = next
      }
    }
  }
}

/** The ranges in which two lists of sums differ; none if their lengths differ. */
export function differenceOf(ours: Uint8Array, theirs: Uint8Array, level: number, from: number): Difference {
  const bits = new Uint8Array(2 ** level / 8)
  const first = Math.floor((from * 2 ** level) / SPAN)
  for (let index = 0; index < ours.length && ours.length === theirs.length; index++) {
    if (ours[index] === theirs[index]) continue
    const part = first + Math.floor(index / sumBytes)
    bits[part >> 3] = (bits[part >> 3] ?? 0) | (1 << (part & 7))
  }
  return { level, bits }
}

/** The level that minimises traffic, at 8 bytes per sum and about 400 bytes per actor. */
export function levelFor(actors: number): number {
  return Math.min(LEVELS.most, Math.max(LEVELS.least, Math.round(Math.log2(50 * (actors + 1)) / 2)))
}

function differsAt({ level, bits }: Difference, position: number): boolean {
  const part = position >> (SPAN_BITS - level)
  return ((bits[part >> 3] ?? 0) & (1 << (part & 7))) !== 0
}
