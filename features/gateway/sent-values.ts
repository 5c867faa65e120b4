import { hash } from 'node:crypto'
import { createDelta } from '../../rpc/codec/delta.ts'

/** A smaller view is always sent whole. @limit Internal */
const MIN_DELTA_BYTES = 1024
/**
 * The views that a gateway keeps in order to send differences: for one user or invitation, and in all. Equal ones count
 * once. Further views are sent whole.
 * @limit Internal, with ALL_KEPT_VIEW_BYTES
 */
const KEPT_VIEW_BYTES = 32 * 1024 * 1024
const ALL_KEPT_VIEW_BYTES = 256 * 1024 * 1024

/** An encoded value that a page has. */
export interface SentValue {
  readonly bytes: Uint8Array
  /** Undefined if it is small. */
  readonly digest?: string
}

/** Counts the holders of large values, within a size. */
class Holdings {
  readonly #held = new Map<string, { readonly value: SentValue; holders: number }>()
  #freeBytes: number

  constructor(bytes: number) {
    this.#freeBytes = bytes
  }

  hasRoom({ bytes, digest }: SentValue): boolean {
    return bytes.byteLength <= this.#freeBytes || this.#held.has(digest!)
  }

  /** Returns the equal value that is held already, if there is one. */
  hold(value: SentValue): SentValue {
    const held = this.#held.getOrInsert(value.digest!, { value, holders: 0 })
    if (held.holders === 0) this.#freeBytes -= value.bytes.byteLength
    held.holders += 1
    return held.value
  }

  release({ bytes, digest }: SentValue): void {
    const held = this.#held.get(digest!)!
    held.holders -= 1
    if (held.holders > 0) return
    this.#held.delete(digest!)
    this.#freeBytes += bytes.byteLength
  }
}

const all = new Holdings(ALL_KEPT_VIEW_BYTES)
/** What all pages that get the same bytes share. The differences are by the digest of the old value. */
const known = new WeakMap<
  Uint8Array,
  { readonly digest: string; readonly deltas: Map<string, Uint8Array | undefined> }
>()

/** The last values of the watches of one user or invitation. */
export class SentValues {
  readonly #own = new Holdings(KEPT_VIEW_BYTES)

  /** Returns undefined if there is no room. */
  keep(bytes: Uint8Array): SentValue | undefined {
    if (bytes.byteLength < MIN_DELTA_BYTES) return { bytes }
    // With a view of its own, it does not keep what is cached for `bytes`.
    const value = { bytes: bytes.subarray(), digest: factsOf(bytes).digest }
    return this.#own.hasRoom(value) && all.hasRoom(value) ? this.#own.hold(all.hold(value)) : undefined
  }

  release(value: SentValue | undefined): void {
    if (value?.digest === undefined) return
    this.#own.release(value)
    all.release(value)
  }
}

export function isSameValue(sent: SentValue, next: Uint8Array): boolean {
  if (sent.bytes.byteLength !== next.byteLength) return false
  return sent.digest === undefined ? Buffer.compare(sent.bytes, next) === 0 : sent.digest === factsOf(next).digest
}

/** It is made of these two values alone, so it tells a page nothing of another's. Undefined if the whole is better. */
export function deltaFrom(sent: SentValue, next: Uint8Array): Uint8Array | undefined {
  if (sent.digest === undefined || next.byteLength < MIN_DELTA_BYTES) return undefined
  const { deltas } = factsOf(next)
  return deltas.getOrInsertComputed(sent.digest, () => createDelta(sent.bytes, next))
}

function factsOf(bytes: Uint8Array): NonNullable<ReturnType<typeof known.get>> {
  return known.getOrInsertComputed(bytes, () => ({ digest: hash('sha256', bytes, 'base64'), deltas: new Map() }))
}
