// What a nursery has begun in other actors. `nursery/end-open-work.ts` ends it.

/** A call that has no outcome yet. Its nursery waits for it. */
export class OpenCall {
  /** What the user's code holds. */
  readonly handle: Promise<unknown>
  /** Set by a nursery that waits. */
  onEnd: ((error: unknown) => void) | undefined
  /** Its list, and its neighbours there. Linking is cheaper than a Set, and every call in a nursery pays for it. */
  list: WorkList | undefined
  previous: OpenCall | undefined
  next: OpenCall | undefined
  readonly #call: { readonly doing: string }

  constructor(call: { readonly doing: string }, outcome: Promise<unknown>) {
    this.#call = call
    this.handle = outcome
  }

  /** Describes the call in warnings. */
  get what(): string {
    return this.#call.doing
  }

  /** @param error undefined if the call has succeeded */
  end(error?: unknown): void {
    this.list?.removeCall(this)
    this.onEnd?.(error)
  }
}

/** Work that would not end by itself, such as a stream. Its nursery closes it, unless it is in use. */
export abstract class OpenResource {
  /** What the user's code holds. */
  handle: object | undefined
  list: WorkList | undefined
  /** Describes the work in warnings. */
  abstract get what(): string
  abstract get isInUse(): boolean

  /**
   * Ends the work and waits for its clean-up. Rejects with an error that has not reached the user's code.
   *
   * @param nursery names the nursery in the error of a later use
   */
  abstract close(nursery: string): Promise<void>

  unlink(): void {
    this.list?.remove(this)
  }
}

export type OpenWork = OpenCall | OpenResource

/** The open work of one nursery, or of an operator in it. Work that begins after {@link close} goes to the enclosing list. */
export class WorkList {
  /** The list of the enclosing nursery. */
  readonly outer: WorkList | undefined
  #newestCall: OpenCall | undefined
  #resources: Set<OpenResource> | undefined
  #isClosed = false

  constructor(outer: WorkList | undefined) {
    this.outer = outer === undefined ? undefined : outer.#nearestOpen
  }

  get isEmpty(): boolean {
    return this.#newestCall === undefined && (this.#resources?.size ?? 0) === 0
  }

  addCall(call: OpenCall): OpenCall {
    const list = this.#nearestOpen
    if (list === undefined) return call
    call.list = list
    call.previous = list.#newestCall
    if (call.previous !== undefined) call.previous.next = call
    list.#newestCall = call
    return call
  }

  removeCall(call: OpenCall): void {
    const { previous, next } = call
    if (previous !== undefined) previous.next = next
    if (next === undefined) this.#newestCall = previous
    else next.previous = previous
    call.list = undefined
    call.previous = undefined
    call.next = undefined
  }

  add(resource: OpenResource): void {
    const list = this.#nearestOpen
    if (list === undefined) return
    resource.list = list
    list.#resources ??= new Set()
    list.#resources.add(resource)
  }

  remove(resource: OpenResource): void {
    resource.list = undefined
    this.#resources?.delete(resource)
  }

  close(): void {
    this.#isClosed = true
  }

  /** Closes the list, and moves its work to the enclosing one. */
  passOn(): void {
    this.close()
    for (const work of this.all()) {
      if (work instanceof OpenCall) {
        this.removeCall(work)
        this.addCall(work)
      } else {
        this.remove(work)
        this.add(work)
      }
    }
  }

  /** The calls and then the other work, each oldest first. */
  all(): OpenWork[] {
    const calls: OpenWork[] = []
    for (let call = this.#newestCall; call !== undefined; call = call.previous) calls.push(call)
    return [...calls.toReversed(), ...(this.#resources ?? [])]
  }

  get #nearestOpen(): WorkList | undefined {
    if (!this.#isClosed) return this
    return this.outer === undefined ? undefined : this.outer.#nearestOpen
  }
}

/** Makes a nursery wait for a call that takes several steps. Returns the promise to give to the user's code. */
export function trackCall<T>(work: WorkList | undefined, doing: string, steps: Promise<T>): Promise<T> {
  if (work === undefined) return steps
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
  const call = work.addCall(new OpenCall({ doing }, outcome))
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
