import { kinds } from '../kind/kind.ts'
import { fromBytes } from '../store/format.ts'
import type { StoreResult } from '../store/store.ts'

/** The memory for idle entities in one replica. Others are read from the store again. @limit Internal */
export const ENTITY_CACHE_BYTES = 64 * 1024 * 1024
/**
 * The memory for idle runs. Most runs are used for a moment and never again, so they must not displace the entities.
 * @limit Internal
 */
const RUN_CACHE_BYTES = 8 * 1024 * 1024
/** What a map entry and its two strings take beside their characters. */
const ENTRY_BYTES = 100

/** A replica's copy of an entity's row. `state` is undefined if the entity has no row. */
export interface Row {
  /** The last revision that is known to be durable. */
  rev: number
  version: number
  /** The packed state. It may have changes since `rev` that are not durable yet. */
  state: string | undefined
}

export function rowOf({ rev, version, state }: Pick<StoreResult, 'rev' | 'version' | 'state'>): Row {
  return { rev, version, state: state && fromBytes(state) }
}

/** The rows of a replica's idle entities and runs. */
export class IdleCache {
  readonly #entities = new Generations(ENTITY_CACHE_BYTES)
  readonly #runs = new Generations(RUN_CACHE_BYTES)

  /** Removes a row and returns it. */
  take(path: string): Row | undefined {
    return this.#entities.take(path) ?? this.#runs.take(path)
  }

  put(path: string, row: Row): void {
    const isRun = kinds.get(path.slice(0, path.indexOf('/')))?.workflow !== undefined
    const rows = isRun ? this.#runs : this.#entities
    rows.put(path, row)
  }

  clear(): void {
    this.#entities.clear()
    this.#runs.clear()
  }
}

/** An approximate LRU cache, with each row as one string. When the young generation is full, the old one is dropped. */
class Generations {
  readonly #maxBytes: number
  #young = new Map<string, string>()
  #old = new Map<string, string>()
  #youngBytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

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
    if (this.#youngBytes + bytes > this.#maxBytes / 2) this.#age()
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
