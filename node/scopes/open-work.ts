// What a nursery has begun in other actors. `nursery/end-open-work.ts` ends it.

/** The part of a `CancelScope` that its work needs. That class imports this file. */
export interface WorkScope {
  readonly work: WorkList | undefined
  readonly cancelled: boolean
  lineage(): readonly object[]
}

/** An entry of a {@link WorkList}. Linking it is cheaper than a Set, and every call in a nursery pays for that. */
export abstract class OpenWork {
  /** What the user's code holds: a promise, a stream or a context. */
  handle: object | undefined
  list: WorkList | undefined
  previous: OpenWork | undefined
  next: OpenWork | undefined
  /** Describes the work in warnings. */
  abstract get what(): string
  /** The scope whose cancel ends it. */
  abstract readonly scope: WorkScope

  unlink(): void {
    this.list?.remove(this)
  }
}

/** A call that has no outcome yet. Its nursery waits for it. */
export class OpenCall extends OpenWork {
  /** Set by a nursery that waits. */
  onEnd: ((error: unknown) => void) | undefined
  readonly scope: WorkScope
  readonly #call: { readonly doing: string }

  constructor(call: { readonly doing: string }, outcome: Promise<unknown>, scope: WorkScope) {
    super()
    this.scope = scope
    this.#call = call
    this.handle = outcome
  }

  get what(): string {
    return this.#call.doing
  }

  /** @param error undefined if the call has succeeded */
  end(error?: unknown): void {
    this.unlink()
    this.onEnd?.(error)
  }
}

/** Work that would not end by itself, such as a stream. Its nursery closes it, unless it is in use. */
export abstract class OpenResource extends OpenWork {
  abstract get isInUse(): boolean

  /**
   * Ends the work and waits for its clean-up. Rejects with an error that has not reached the user's code.
   *
   * @param nursery names the nursery in the error of a later use
   */
  abstract close(nursery: string): Promise<void>
}

/** The open work of one nursery, or of an operator in it. */
export class WorkList {
  /** The list of the enclosing nursery. */
  readonly outer: WorkList | undefined
  #newest: OpenWork | undefined
  #isClosed = false

  constructor(outer: WorkList | undefined) {
    this.outer = outer === undefined ? undefined : outer.nearestOpen
  }

  get isEmpty(): boolean {
    return this.#newest === undefined
  }

  /** Work that begins after {@link close} goes to the enclosing nursery, if there is one. */
  add<Work extends OpenWork>(work: Work): Work {
    const list = this.nearestOpen
    if (list === undefined) return work
    work.list = list
    work.previous = list.#newest
    if (work.previous !== undefined) work.previous.next = work
    list.#newest = work
    return work
  }

  remove(work: OpenWork): void {
    const { previous, next } = work
    if (previous !== undefined) previous.next = next
    if (next === undefined) this.#newest = previous
    else next.previous = previous
    work.list = undefined
    work.previous = undefined
    work.next = undefined
  }

  close(): void {
    this.#isClosed = true
  }

  /** Closes the list, and moves its work to the enclosing one. */
  passOn(): void {
    this.close()
    for (const work of this.all()) {
      this.remove(work)
      this.add(work)
    }
  }

  /** Oldest first. */
  all(): OpenWork[] {
    const all: OpenWork[] = []
    for (let work = this.#newest; work !== undefined; work = work.previous) all.push(work)
    return all.toReversed()
  }

  get nearestOpen(): WorkList | undefined {
    if (!this.#isClosed) return this
    return this.outer === undefined ? undefined : this.outer.nearestOpen
  }
}

/** Makes a nursery wait for a call that takes several steps. Returns the promise to give to the user's code. */
export function trackCall<T>(scope: WorkScope, doing: string, steps: Promise<T>): Promise<T> {
  if (scope.work === undefined) return steps
  const outcome = steps.then(
    (value) => {
      call.end()
      return value
    },
    (error: unknown) => {
      call.end(error)
      throw error
    },
  )
  const call = scope.work.add(new OpenCall({ doing }, outcome, scope))
  return outcome
}

const dependencies = new WeakMap<object, readonly unknown[]>()

/** Notes that a handle needs others, as an operator needs its sources. A block that returns it keeps those open too. */
export function dependOn<Handle extends object>(handle: Handle, needed: readonly unknown[]): Handle {
  if (needed.length > 0) dependencies.set(handle, needed)
  return handle
}

export function dependenciesOf(handle: object): readonly unknown[] {
  return dependencies.get(handle) ?? []
}
