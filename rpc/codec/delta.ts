// The difference between two encoded values, found as by rsync (A. Tridgell and P. Mackerras, 1996). Browsers run this file too.
import { ProtocolError } from '../../node/errors/errors.ts'
import { decode, encode } from './codec.ts'

/** Bytes to copy from the old value, or new bytes. */
type Step = readonly [start: number, length: number] | Uint8Array

/** An equal stretch is found if it covers a whole block of the old value. */
const BLOCK_BYTES = 32
const HASH_FACTOR = 0x01000193
/** The weight of a block's first byte in its hash. */
const FIRST_WEIGHT = Array.from({ length: BLOCK_BYTES - 1 }).reduce<number>((n) => Math.imul(n, HASH_FACTOR), 1)

/** Returns undefined if the difference is not much smaller than the new value. It takes linear time. */
export function createDelta(old: Uint8Array, next: Uint8Array): Uint8Array | undefined {
  const head = equalAfter(old, 0, next, 0, Math.min(old.length, next.length))
  const tail = equalBefore(old, old.length, next, next.length, Math.min(old.length, next.length) - head)
  const steps: Step[] = [
    [0, head],
    ...stepsBetween(old.subarray(head, old.length - tail), next.subarray(head, next.length - tail), head),
    [old.length - tail, tail],
  ]
  const delta = encode(steps)
  return delta.length < 0.75 * next.length ? delta : undefined
}

/** @throws ProtocolError if the difference is not one to this value */
export function applyDelta(old: Uint8Array, delta: Uint8Array): Uint8Array {
  const parts = (decode(delta) as Step[]).map((step) => {
    if (step instanceof Uint8Array) return step
    const [start, length] = step
    if (start + length > old.length) throw new ProtocolError('a difference does not fit the last value')
    return old.subarray(start, start + length)
  })
  const next = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    next.set(part, at)
    at += part.length
  }
  return next
}

/** @param offset where `old` begins in the whole old value */
function stepsBetween(old: Uint8Array, next: Uint8Array, offset: number): Step[] {
  const steps: Step[] = []
  const blocks = new BlockIndex(old)
  let done = 0
  for (let match = blocks.find(next, 0); match !== undefined; match = blocks.find(next, done)) {
    const [inOld, inNext] = match
    const before = equalBefore(old, inOld, next, inNext, Math.min(inOld, inNext - done))
    const after = equalAfter(old, inOld, next, inNext, Math.min(old.length - inOld, next.length - inNext))
    steps.push(next.subarray(done, inNext - before), [offset + inOld - before, before + after])
    done = inNext + after
  }
  steps.push(next.subarray(done))
  return steps
}

/** Finds the blocks of a value at any place in another, by a rolling hash. */
class BlockIndex {
  readonly #bytes: Uint8Array
  /** By hash, the start of the first such block, or -1. */
  readonly #starts: Int32Array
  readonly #shift: number

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.#shift = Math.clz32(Math.floor(bytes.length / BLOCK_BYTES) + 1) - 1
    this.#starts = new Int32Array(2 ** (32 - this.#shift)).fill(-1)
    for (let start = 0; start + BLOCK_BYTES <= bytes.length; start += BLOCK_BYTES) {
      const slot = this.#slotOf(hashOf(bytes, start))
      if (this.#starts[slot] === -1) this.#starts[slot] = start
    }
  }

  /** The first block in `other` at or after `from`. */
  find(other: Uint8Array, from: number): readonly [here: number, inOther: number] | undefined {
    const last = other.length - BLOCK_BYTES
    if (from > last) return undefined
    let hash = hashOf(other, from)
    for (let at = from; ; at++) {
      const start = this.#starts[this.#slotOf(hash)]!
      if (start !== -1 && equalAfter(this.#bytes, start, other, at, BLOCK_BYTES) === BLOCK_BYTES) return [start, at]
      if (at === last) return undefined
      hash = (Math.imul(hash - Math.imul(other[at]!, FIRST_WEIGHT), HASH_FACTOR) + other[at + BLOCK_BYTES]!) | 0
    }
  }

  #slotOf(hash: number): number {
    return Math.imul(hash, 0x9e3779b1) >>> this.#shift
  }
}

function hashOf(bytes: Uint8Array, start: number): number {
  let hash = 0
  for (let at = start; at < start + BLOCK_BYTES; at++) hash = (Math.imul(hash, HASH_FACTOR) + bytes[at]!) | 0
  return hash
}

/** The number of equal bytes from two places on. */
function equalAfter(one: Uint8Array, inOne: number, other: Uint8Array, inOther: number, most: number): number {
  let count = 0
  while (count < most && one[inOne + count] === other[inOther + count]) count += 1
  return count
}

/** The number of equal bytes before two places. */
function equalBefore(one: Uint8Array, inOne: number, other: Uint8Array, inOther: number, most: number): number {
  let count = 0
  while (count < most && one[inOne - count - 1] === other[inOther - count - 1]) count += 1
  return count
}
