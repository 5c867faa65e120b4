interface HeldShield {
  /** How many joins are known to be around it. */
  readonly depth: number
  /** How many more waves it waits for, if the other branches are still awaited. */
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

  /** Releases the deepest, because a branch's own clean-up goes before that of the code around it. */
  releaseNext(): void {
    const deepest = this.#held.values().reduce((most, { depth }) => Math.max(most, depth), 0)
    this.#release(({ depth }) => depth === deepest)
  }

  countWave(): void {
    for (const shield of this.#held) shield.waves -= 1
  }

  /** Releases those that have waited for their waves. Returns whether there were any. */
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
