import { isObject } from '../../../node/errors/is-error.ts'
import { placeOfError } from './call-site.ts'
import type { Journal } from './journal.ts'

/** A replay records call sites only for this many operations at the journal's end, because stacks are costly. */
const TRACED_OPERATIONS = 100

/**
 * Finds the user's line for the error that ends a run. Its stack may have none: a stored error has no stack, and a
 * library can fill all ten frames.
 */
export class ErrorPlaces {
  /** Where the code has called its latest operation. */
  site: Error | undefined
  readonly #journal: Journal
  readonly #places = new WeakMap<object, string | undefined>()

  constructor(journal: Journal) {
    this.#journal = journal
  }

  /** Begins an operation, and records its call site for any error that it throws. The rejection counts as handled. */
  trace<T>(operation: () => Promise<T>): Promise<T> {
    const site = this.#journal.operations.size <= TRACED_OPERATIONS ? new Error('an operation') : undefined
    this.site = site
    const promise = operation()
    promise.catch((error: unknown) => this.record(error, placeOfError(site)))
    return promise
  }

  /** Keeps the first place of an error, which is the innermost. */
  record(error: unknown, place: string | undefined): void {
    if (isObject(error)) this.#places.getOrInsert(error, place)
  }

  /** Returns a text such as `order.ts:12`, or `after order.ts:11` if only the last operation is known. */
  find(error: unknown): string | undefined {
    const own = placeOfError(error)
    if (own !== undefined) return own
    if (isObject(error) && this.#places.has(error)) return this.#places.get(error)
    const last = placeOfError(this.site)
    return last && `after ${last}`
  }
}
