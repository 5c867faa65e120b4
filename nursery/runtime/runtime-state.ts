import type { ActorRuntime } from './actor-runtime.ts'

/**
 * A typed key for one value in each actor's runtime. Declare it as a constant of the module that owns the value.
 *
 * The layers below `nursery/` have no runtime, and use `PerActor`.
 */
export class RuntimeState<T> {
  of(runtime: ActorRuntime): T | undefined {
    return runtime.state.get(this) as T | undefined
  }

  set(runtime: ActorRuntime, value: T): void {
    runtime.state.set(this, value)
  }

  delete(runtime: ActorRuntime): void {
    runtime.state.delete(this)
  }

  /** Returns the actor's value, and creates it first if there is none. */
  ensure(runtime: ActorRuntime, create: () => T): T {
    const existing = this.of(runtime)
    if (existing !== undefined) return existing
    const created = create()
    this.set(runtime, created)
    return created
  }
}

type StateClass<T, Args extends unknown[]> = new (runtime: ActorRuntime, ...args: Args) => T

/** A {@link RuntimeState} whose class is imported at its first use. */
export class LazyState<T, Args extends unknown[] = []> extends RuntimeState<T> {
  readonly #importClass: () => Promise<StateClass<T, Args>>
  #importing: Promise<StateClass<T, Args>> | undefined

  constructor(importClass: () => Promise<StateClass<T, Args>>) {
    super()
    this.#importClass = importClass
  }

  /**
   * Returns the actor's value, and creates it first if there is none. The first callers share one import, so they
   * continue in their order. A failed import is tried again, because it may only have lacked a file descriptor.
   *
   * @param args further arguments of the constructor, such as the feature's settings
   */
  async load(runtime: ActorRuntime, ...args: Args): Promise<T> {
    const existing = this.of(runtime)
    if (existing !== undefined) return existing
    this.#importing ??= this.#importClass().finally(() => {
      this.#importing = undefined
    })
    const State = await this.#importing
    return this.ensure(runtime, () => new State(runtime, ...args))
  }
}
