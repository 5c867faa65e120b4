import { hash } from 'node:crypto'
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pace } from './pace.ts'
import { statOf } from './resolver.ts'

/** Entries that are kept for other scans, one for each package and source file. Beyond it, the older half goes. @limit Internal */
const MAX_SCAN_CACHE_ENTRIES = 16_384
export const HASH_LENGTH = 64

/**
 * Keeps results between runs, in one file for each key. A scan works without it, so it ignores all errors.
 *
 * A file begins with a checksum of its value and of the value's input. So a stale, damaged or half-written one is a
 * miss, and simultaneous programs need no lock.
 */
export class Cache {
  readonly #folder: string
  /** The entries that this project has asked for. They stay, so that a large project does not evict its own. */
  readonly #asked = new Set<string>()
  #hasGrown = false

  constructor(folder: string) {
    this.#folder = folder
  }

  get(key: string, input: string): string | undefined {
    return this.#use((folder) => {
      this.#asked.add(sha256(key))
      const text = readFileSync(join(folder, sha256(key)), 'utf8')
      const value = text.slice(HASH_LENGTH)
      return text.startsWith(sha256(input + value)) ? value : undefined
    })
  }

  set(key: string, input: string, value: string): void {
    this.#use((folder) => {
      mkdirSync(folder, { recursive: true, mode: 0o700 })
      writeFileSync(join(folder, sha256(key)), sha256(input + value) + value, { mode: 0o600 })
      this.#hasGrown = true
    })
  }

  async trim(): Promise<void> {
    const all = (this.#hasGrown && this.#use((folder) => readdirSync(folder))) || []
    const names = all.filter((name) => !this.#asked.has(name))
    this.#hasGrown = false
    if (names.length <= MAX_SCAN_CACHE_ENTRIES) return
    const files = names.filter((name) => /^[\da-f]{64}$/.test(name)).map((name) => join(this.#folder, name))
    const aged = files.map((file) => ({ file, at: statOf(file)?.mtimeMs ?? 0 })).toSorted((a, b) => b.at - a.at)
    for (const { file } of aged.slice(MAX_SCAN_CACHE_ENTRIES / 2)) {
      await pace()
      this.#use(() => rmSync(file))
    }
  }

  #use<T>(act: (folder: string) => T): T | undefined {
    try {
      return act(this.#folder)
    } catch {
      return undefined
    }
  }
}

function sha256(text: string): string {
  return hash('sha256', text)
}
