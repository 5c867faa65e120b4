import { Condition } from '../../node/async/condition.ts'
import { Ring } from '../../node/async/ring.ts'
import type { DeployOutcome, DeployProgress } from '../records/deployment.ts'

/**
 * Characters of a release command's output that wait for a slow `deploy`. Beyond that, the oldest lines are skipped.
 * @limit Internal
 */
// A stuck terminal must not hold up a migration, which may have locked a table.
const MAX_WAITING_OUTPUT = 4 * 2 ** 20
/** Characters in one report. @limit Internal */
const MAX_REPORTED_OUTPUT = 128 * 1_024

/** What a host has yet to tell the command about an order with a release command. */
export class CommandProgress {
  readonly #lines = new Ring<string>({ maxSize: MAX_WAITING_OUTPUT, sizeOf: (line) => line.length + 1 })
  readonly #changed = new Condition()
  #skipped = 0
  #stage: 'running' | 'ran' | 'over' = 'running'

  readonly write = (lines: readonly string[]): void => {
    for (const line of lines) this.#skipped += this.#lines.push(line)
    this.#changed.notify()
  }

  markRan(): void {
    this.#stage = 'ran'
    this.#changed.notify()
  }

  /** Yields all output, and then the order's outcome. @throws the order's error */
  async *report(order: Promise<DeployOutcome>): AsyncGenerator<DeployProgress> {
    const markOver = (): void => {
      this.#stage = 'over'
      this.#changed.notify()
    }
    order.then(markOver, markOver)
    do {
      await this.#changed.until(() => this.#lines.length > 0 || this.#stage !== 'running')
      if (this.#lines.length > 0) yield this.#takeOutput()
    } while (this.#lines.length > 0 || this.#stage === 'running')
    if (this.#stage === 'ran') yield { type: 'ran' }
    yield { type: 'done', ...(await order) }
  }

  #takeOutput(): DeployProgress {
    const skipped = this.#skipped
    this.#skipped = 0
    return { type: 'output', lines: this.#lines.take(Infinity, MAX_REPORTED_OUTPUT), skipped }
  }
}
