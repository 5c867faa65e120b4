// A retry takes effect at the same point of every replay: when the code has passed all operations that were stored before it.
import type { Definition } from '../../kind/workflow-definition.ts'
import { isRemoved } from '../format/changes.ts'
import type { Journal, RetryEntry } from '../format/journal.ts'

interface Point {
  readonly entry: RetryEntry
  /** The ids of the operations that the code has yet to pass. */
  readonly ahead: Set<string>
  readonly reached: PromiseWithResolvers<void>
}

export class RetryPoints {
  readonly #points: readonly Point[]

  constructor(definition: Definition, { operations, retries }: Journal) {
    this.#points = retries.map(({ entry, operationsBefore }) => {
      const ids = [...operations.keys().take(operationsBefore), ...(entry.lastStart ? [entry.lastStart] : [])]
      return { entry, ahead: new Set(ids.filter((id) => !isRemoved(definition, id))), reached: Promise.withResolvers() }
    })
  }

  /** The least value of `flow.now()` at this point. */
  get time(): number {
    return this.#points.findLast(({ entry, ahead }) => entry.setsTime === true && ahead.size === 0)?.entry.at ?? 0
  }

  /** The time of the last retry, if `flow.now()` does not move there. Otherwise 0. */
  get withheldTime(): number {
    const last = this.#points.at(-1)?.entry
    return last?.setsTime === false ? last.at! : 0
  }

  markPassed(id: string): void {
    for (const { ahead, reached } of this.#points) if (ahead.delete(id) && ahead.size === 0) reached.resolve()
  }

  /** Returns a promise if a failed step must wait for the point of its retry. */
  waitOf(step: string): Promise<void> | undefined {
    const point = this.#points.findLast(({ entry }) => entry.steps?.includes(step))
    return point !== undefined && point.ahead.size > 0 ? point.reached.promise : undefined
  }
}
