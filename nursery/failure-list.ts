import { ActorDied, TooManyRestarts } from '../node/errors/errors.ts'
import { isObject } from '../node/errors/is-error.ts'
import type { Failure } from './failure-tree.ts'

/**
 * The failures of one nursery, in order of occurrence. A failure that reaches it in several forms is listed once, in the
 * fullest: a TooManyRestarts includes its cause, and a death includes the calls that it left unsent.
 */
export class FailureList {
  readonly all: Failure[] = []
  /** The errors that say nothing new if they are thrown again. */
  readonly #known = new Set<unknown>()
  /** For each listed error and each death behind one, the index of its first failure. */
  readonly #places = new Map<unknown, number>()

  /** Returns false if the failure is already listed. */
  add(failure: Failure): boolean {
    const { error } = failure
    const forms = withDeaths(error)
    if (forms.some((form) => this.#known.has(form))) return false
    // Two tasks may independently throw equal strings or numbers.
    const included: unknown[] = isObject(error) ? [error] : []
    if (error instanceof TooManyRestarts) included.push(error.cause)
    // A caller may report a child's death before the supervisor wraps it.
    const place = Math.min(this.all.length, ...included.map((one) => this.#places.get(one) ?? Infinity))
    if (place < this.all.length) for (const form of withDeaths(this.all[place]!.error)) this.#places.delete(form)
    this.all[place] = failure
    for (const one of included) this.#known.add(one)
    for (const form of forms) if (!this.#places.has(form)) this.#places.set(form, place)
    return true
  }

  /** Notes that an error was passed to a waiter, which may rethrow it. */
  share(error: unknown): void {
    if (this.#places.has(error) && !isObject(error)) this.#known.add(error)
  }
}

/** The error and, if it is that of an unsent call, the deaths that caused it. */
function withDeaths(error: unknown): unknown[] {
  const isUnsent = error instanceof ActorDied && !error.mayHaveRun && error.cause instanceof ActorDied
  return isUnsent ? [error, ...withDeaths(error.cause)] : [error]
}
