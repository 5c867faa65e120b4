interface HeldShield {
  /** How many calls of `Promise.all` and its like are known to be around the shield. Infinity counts as innermost. */
  readonly depth: number
  /** How many more waves the shield waits for, if the other branches are still awaited. */
  waves: number
  readonly release: () => void
}

/** The shields that wait for the steps of other branches. */
export class HeldShields {
  readonly #held = new Set<HeldShield>()

  get size(): number {
    return this.#held.size
  }

  hold(depth: number, waves: number): Promise<void> {
    return new Promise((release) => this.#held.add({ depth, waves, release }))
  }

  /** Releases the innermost shields, because a branch must clean up before the code around it does. */
  releaseNext(): void {
    const deepest = this.#held.values().reduce((most, { depth }) => Math.max(most, depth), 0)
    this.#release(({ depth }) => depth === deepest)
  }

  releaseAll(): void {
    this.#release(() => true)
  }

  countWave(): void {
    for (const shield of this.#held) shield.waves -= 1
  }

  /** Releases the shields that have waited for all their waves. Returns whether there were any. */
  releaseDue(): boolean {
    const { size } = this.#held
    this.#release(({ waves }) => waves === 0)
    return this.#held.size < size
  }

  #release(isDue: (shield: HeldShield) => boolean): void {
    for (const shield of this.#held.values().filter(isDue)) {
      this.#held.delete(shield)
      shield.release()
    }
  }
}
