import type { ActorRecord } from '../../records/record.ts'
import { compareAge } from './version.ts'

/** Tracks the oldest roots incrementally, without scanning all roots at each change. */
export class OldestRoots {
  readonly #size: number
  /** Spare entries are kept so that a few removals need no rescan. */
  readonly #most: number
  #oldest: ActorRecord[] = []
  /** Whether any roots are missing from `#oldest`. */
  #more = false
  #first: readonly ActorRecord[] | undefined

  constructor(size: number) {
    this.#size = size
    this.#most = 4 * size
  }

  add(root: ActorRecord): void {
    const oldest = this.#oldest
    const youngest = oldest.at(-1)
    if (this.#more && (youngest === undefined || compareAge(root, youngest) > 0)) return
    let index = oldest.length
    for (let above = oldest[index - 1]; above !== undefined && compareAge(root, above) < 0; above = oldest[index - 1]) {
      index--
    }
    oldest.splice(index, 0, root)
    if (oldest.length > this.#most) {
      oldest.pop()
      this.#more = true
    }
    if (index < this.#size) this.#first = undefined
  }

  delete(root: ActorRecord): void {
    const index = this.#oldest.indexOf(root)
    if (index < 0) return
    this.#oldest.splice(index, 1)
    if (index < this.#size) this.#first = undefined
  }

  /** The oldest roots, oldest first. `all` is called only when a rescan is needed. */
  first(all: () => Iterable<ActorRecord>): readonly ActorRecord[] {
    if (this.#oldest.length < this.#size && this.#more) {
      this.#oldest = []
      this.#more = false
      for (const root of all()) this.add(root)
    }
    this.#first ??= this.#oldest.slice(0, this.#size)
    return this.#first
  }
}
