import type { Measure } from './measure.ts'
import { Pair, type PairName } from './pair.ts'

/** Runs each pair only from its first measure to its last, because an idle mesh would slow the other measures. */
export class RunningPairs implements AsyncDisposable {
  readonly #names: readonly PairName[]
  readonly #env: Readonly<Record<string, string>>
  readonly #running = new Map<PairName, Pair>()

  constructor(names: readonly PairName[], env: Readonly<Record<string, string>>) {
    this.#names = names
    this.#env = env
  }

  async of(measure: Measure): Promise<Pair[]> {
    const pairs: Pair[] = []
    for (const name of this.#names.filter((one) => measure.pairs.includes(one))) {
      const pair = this.#running.get(name) ?? (await Pair.start(name, this.#env))
      this.#running.set(name, pair)
      pairs.push(pair)
    }
    return pairs
  }

  async keep(measures: readonly Measure[]): Promise<void> {
    for (const [name, pair] of this.#running) {
      if (measures.some((measure) => measure.pairs.includes(name))) continue
      this.#running.delete(name)
      await pair[Symbol.asyncDispose]()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.keep([])
  }
}
