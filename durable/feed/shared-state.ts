import { LimitExceeded } from '../../node/errors/errors.ts'
import type { Kind } from '../entity/kind.ts'
import type { Row } from '../replica/cache.ts'
import { shownStateOf } from '../replica/transaction.ts'
import { pack } from '../store/format.ts'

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
  #copy: { readonly state: unknown; readonly packed: string } | undefined
  #last: { readonly parts: readonly unknown[]; readonly packed: string } | undefined

  /** @param isShared false gives each read a copy of its own */
  constructor(kind: Kind, row: Row, isShared: boolean) {
    this.#kind = kind
    this.#row = row
    this.#isShared = isShared
  }

  /** Whether `allow` or `view` has changed the shared copy. Nothing that was made from it may then be sent. */
  get wasChanged(): boolean {
    try {
      return this.#copy !== undefined && pack(this.#copy.state, 'state') !== this.#copy.packed
    } catch {
      // It could be encoded before.
      return true
    }
  }

  /** @throws what a migration throws */
  readonly read = (): unknown => {
    if (!this.#isShared) return shownStateOf(this.#kind, this.#row)
    if (this.#copy === undefined) {
      const state = shownStateOf(this.#kind, this.#row)
      this.#copy = { state, packed: pack(state, 'state') }
    }
    return this.#copy.state
  }

  /** @throws InvalidArgument, LimitExceeded */
  readonly pack = (view: unknown): string => {
    const parts = partsOf(view)
    const last = this.#last
    if (last?.parts.length === parts.length && parts.every((part, i) => Object.is(part, last.parts[i])))
      return last.packed
    const packed = pack(view, 'view')
    if (packed.length > MAX_VIEW_BYTES)
      throw new LimitExceeded('MAX_VIEW_BYTES', `a view has ${packed.length} bytes: return less`)
    if (this.#isShared) this.#last = { parts, packed }
    return packed
  }
}

/** The names and values of a plain object's fields, or else the value itself. */
function partsOf(view: unknown): unknown[] {
  if (typeof view !== 'object' || view === null || Object.getPrototypeOf(view) !== Object.prototype) return [view]
  return [...Object.keys(view), ...Object.values(view)]
}
