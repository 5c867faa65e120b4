/** Events within ten microseconds: more of them are a loop. */
const mostAtOnce = 200_000

/**
 * Time that passes only when there is nothing left to do: a binary heap of events, equal times in the order of asking.
 */
export class VirtualClock {
  #now = 0
  #order = 0
  /** The heap. Its keys are pairs of time and order in one flat array, so that sorting reads no objects. */
  readonly #runs: (() => void)[] = []
  #keys = new Float64Array(1_024)

  /** Milliseconds since the beginning. */
  get now(): number {
    return this.#now
  }

  /** How many events wait. */
  get waiting(): number {
    return this.#runs.length
  }

  /** How many events were asked for so far. */
  get events(): number {
    return this.#order
  }

  /** Runs something `delay` milliseconds from now. */
  after(delay: number, run: () => void): void {
    this.at(this.#now + delay, run)
  }

  /** Runs something at a time; at once when that has passed. */
  at(at: number, run: () => void): void {
    const time = Math.max(at, this.#now)
    let index = this.#runs.push(run) - 1
    if (2 * index === this.#keys.length) {
      const before = this.#keys
      this.#keys = new Float64Array(2 * before.length)
      this.#keys.set(before)
    }
    const order = this.#order++
    // the hole moves up instead of two entries changing places: half of the writes
    while (index > 0) {
      const parent = (index - 1) >> 1
      if (this.#isBefore(parent, time, order)) break
      this.#move(parent, index)
      index = parent
    }
    this.#put(index, time, order, run)
  }

  /** Lets time pass up to `end`. */
  runUntil(end: number): void {
    let still = 0
    let since = this.#now
    for (let run = this.#runs[0]; run !== undefined && this.#timeOf(0) <= end; run = this.#runs[0]) {
      const at = this.#timeOf(0)
      this.#pop()
      // what asks for a moment that has passed again and again would never end
      if (at > since + 1e-2) {
        since = at
        still = 0
      } else still++
      if (still > mostAtOnce) throw new Error(`${mostAtOnce} events at ${at.toFixed(3)} ms, and no end of them`)
      this.#now = at
      run()
    }
    this.#now = end
  }

  #pop(): void {
    const run = this.#runs.pop()
    const { length } = this.#runs
    if (run === undefined || length === 0) return
    const time = this.#timeOf(length)
    const order = this.#orderOf(length)
    let index = 0
    for (let child = 1; child < length; child = 2 * index + 1) {
      if (child + 1 < length && this.#isBefore(child + 1, this.#timeOf(child), this.#orderOf(child))) child++
      if (!this.#isBefore(child, time, order)) break
      this.#move(child, index)
      index = child
    }
    this.#put(index, time, order, run)
  }

  #isBefore(index: number, time: number, order: number): boolean {
    const own = this.#timeOf(index)
    return own < time || (own === time && this.#orderOf(index) < order)
  }

  #timeOf(index: number): number {
    return this.#keys[2 * index] as number
  }

  #orderOf(index: number): number {
    return this.#keys[2 * index + 1] as number
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#timeOf(from), this.#orderOf(from), this.#runs[from] as () => void)
  }

  #put(index: number, time: number, order: number, run: () => void): void {
    this.#keys[2 * index] = time
    this.#keys[2 * index + 1] = order
    this.#runs[index] = run
  }
}
