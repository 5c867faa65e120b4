/** The shields that wait until the other branches have no further step. */
export class HeldShields {
  /** By their depth among the branches. */
  readonly #releases = new Map<number, PromiseWithResolvers<void>>()

  get size(): number {
    return this.#releases.size
  }

  hold(depth: number): Promise<void> {
    if (!this.#releases.has(depth)) this.#releases.set(depth, Promise.withResolvers())
    return this.#releases.get(depth)!.promise
  }

  /** Releases the deepest, because a branch's own clean-up goes before that of the code around it. */
  releaseNext(): void {
    const depth = Math.max(...this.#releases.keys())
    this.#releases.get(depth)!.resolve()
    this.#releases.delete(depth)
  }
}
