import { areaLog } from '../../node/actor/log.ts'
import { BackgroundTask } from '../../node/async/background-task.ts'
import { describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { FieldLayout } from '../store/store-queries.ts'
import type { Store } from '../store/store.ts'
import { REST_FACTOR } from './repair.ts'

/** The longest pause before a view or index that has failed at once is tried again. */
const LAYOUT_RETRY_MS = 30_000

export interface LayoutTaskOptions {
  readonly scope: CancelScope
  readonly store: Store
  readonly kind: string
  /** Undefined while another replica owns the declaration. */
  readonly layout: () => FieldLayout | undefined
}

/** Keeps a kind's indexes and SQL view up to date. */
export class LayoutTask {
  readonly #options: LayoutTaskOptions
  readonly #task: BackgroundTask
  #lastMs = 0
  #wait: string | undefined

  constructor(options: LayoutTaskOptions) {
    this.#options = options
    this.#task = new BackgroundTask({
      scope: options.scope,
      work: () => this.#apply(),
      retryMs: (failures) => Math.max(Math.min(1_000 * 2 ** failures, LAYOUT_RETRY_MS), REST_FACTOR * this.#lastMs),
      report: (error) => areaLog('store').warn(this.#describe(describeError(error))),
    })
  }

  get warning(): string | undefined {
    const why = this.#wait ?? this.#task.problem
    return why === undefined ? undefined : this.#describe(why)
  }

  /** A failure is tried again, and is not thrown. */
  async run(): Promise<void> {
    await this.#task.run()
  }

  async #apply(): Promise<void> {
    const layout = this.#options.layout()
    if (layout === undefined) return
    const onWait = (why: string | undefined): void => {
      this.#wait = why
    }
    const began = performance.now()
    try {
      await this.#options.store.indexFields?.(layout, { onWait })
    } finally {
      this.#lastMs = performance.now() - began
    }
  }

  #describe(why: string): string {
    return `the indexes or the SQL view of '${this.#options.kind}' are not up to date, so queries may be slow: ${withoutHiddenValues(why)}`
  }
}
