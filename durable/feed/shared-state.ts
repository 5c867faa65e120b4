import { LimitExceeded } from '../../node/errors/errors.ts'
import type { Kind } from '../kind/kind.ts'
import { pack } from '../store/format.ts'
import type { Row } from '../transaction/cache.ts'
import { shownStateOf } from '../transaction/transaction.ts'
import { isSameList, StateSnapshot } from './state-snapshot.ts'

/** The encoded result of `view` in a watch. @limit Pages */
const MAX_VIEW_BYTES = 8 * 1024 * 1024

/**
 * One row for many users. Decoding and encoding it for each would cost more than sending it, so they share one copy, and
 * equal views are encoded once.
 */
export class SharedState {
  readonly #kind: Kind
  readonly #row: Row
  readonly #isShared: boolean
  #copy: { readonly state: unknown; readonly snapshot: StateSnapshot } | undefined
  #last: { readonly parts: readonly unknown[]; readonly packed: string } | undefined

  /** @param isShared false gives each read a copy of its own */
  constructor(kind: Kind, row: Row, isShared: boolean) {
    this.#kind = kind
    this.#row = row
    this.#isShared = isShared
  }

  /**
   * Whether `allow` or `view` has changed the shared copy. The last reply must then not be sent. Ask after each user,
   * because the next could undo the change.
   */
  get wasChanged(): boolean {
    return this.#copy?.snapshot.isIntact === false
  }

  /** @throws what a migration throws */
  readonly read = (): unknown => {
    if (!this.#isShared) return shownStateOf(this.#kind, this.#row)
    if (this.#copy === undefined) {
      const state = shownStateOf(this.#kind, this.#row)
      this.#copy = { state, snapshot: new StateSnapshot(state) }
    }
    return this.#copy.state
  }

  /** @throws InvalidArgument, LimitExceeded */
  readonly pack = (view: unknown): string => {
    const parts = partsOf(view)
    if (this.#last !== undefined && isSameList(parts, this.#last.parts)) return this.#last.packed
    const packed = pack(view, 'view')
    if (packed.length > MAX_VIEW_BYTES)
      throw new LimitExceeded('MAX_VIEW_BYTES', `a view has ${packed.length} bytes: return less`)
    if (parts.every((part) => this.#isUnchanging(part))) this.#last = { parts, packed }
    return packed
  }

  /** Whether a part of a view is a primitive or belongs to the state. `view` could refill any other object for each user. */
  #isUnchanging(part: unknown): boolean {
    if (this.#copy === undefined) return false
    return typeof part !== 'object' || part === null || this.#copy.snapshot.has(part)
  }
}

/** The names and values of a plain object's fields, or else the value itself. */
function partsOf(view: unknown): unknown[] {
  if (typeof view !== 'object' || view === null || Object.getPrototypeOf(view) !== Object.prototype) return [view]
  return [...Object.keys(view), ...Object.values(view)]
}
