import { fromBytes } from '../store/format.ts'
import type { StoreResult } from '../store/store.ts'

/** The memory for idle entities in one replica. Others are read from the store again. @limit Internal */
export const ENTITY_CACHE_BYTES = 64 * 1024 * 1024
/** What a map entry and its two strings take beside their characters. */
const ENTRY_BYTES = 100

/** An entity as a replica knows it. Without a state it has no row. */
export interface Row {
  /** The last revision that is known to be durable. */
  rev: number
  version: number
  /** Packed. It may be newer than `rev`. */
  state: string | undefined
}

export function rowOf({ rev, version, state }: StoreResult): Row {
  return { rev, version, state: state && fromBytes(state) }
}

/** Keeps each idle entity as one string. Two generations bound the memory without a list. */
export class IdleCache {
  #young = new Map<string, string>()
  #old = new Map<string, string>()
  #youngBytes = 0

  /** Removes a row and returns it. */
  take(path: string): Row | undefined {
    const idle = this.#young.get(path) ?? this.#old.get(path)
    if (idle === undefined) return undefined
    if (this.#young.delete(path)) this.#youngBytes -= sizeOf(path, idle)
    else this.#old.delete(path)
    const space = idle.indexOf(' ')
    const colon = idle.indexOf(':')
    const rev = Number(idle.slice(0, space))
    return { rev, version: Number(idle.slice(space + 1, colon)), state: rev === 0 ? undefined : idle.slice(colon + 1) }
  }

  put(path: string, { rev, version, state = '' }: Row): void {
    // Unlike a template, a join makes one flat string.
    const idle = [rev, ' ', version, ':', state].join('')
    const bytes = sizeOf(path, idle)
    if (this.#youngBytes + bytes > ENTITY_CACHE_BYTES / 2) this.#age()
    this.#young.set(path, idle)
    this.#youngBytes += bytes
  }

  clear(): void {
    this.#age()
    this.#age()
  }

  #age(): void {
    this.#old = this.#young
    this.#young = new Map()
    this.#youngBytes = 0
  }
}

function sizeOf(path: string, idle: string): number {
  return ENTRY_BYTES + 2 * path.length + idle.length
}
