import { evictOldest } from '../../node/async/bounded.ts'
import { kinds } from '../kind/kind.ts'
import type { StartMode, StartOrder } from '../kind/run-requests.ts'
import { uniqueMicros, packOrder } from '../kind/start-order.ts'
import type { Row } from './cache.ts'

/** The rows whose last starts a replica remembers. A forgotten row's next start names no previous start. */
const REMEMBERED_SENDERS = 1_000

/** By workflow, the time of the last start that a row has sent. */
type LastStarts = ReadonlyMap<string, number>

/** The last starts of rows whose writes may be pending. A refused write replaces the `Row` object, which drops its entry. */
const pendingStarts = new WeakMap<Row, LastStarts>()
/** By replica and path. */
const committedStarts = new WeakMap<object, Map<string, LastStarts>>()

/** Chains the starts that one transaction sends to the starts of its row's earlier transactions. See kind/start-order.ts. */
export class SentStarts {
  readonly #path: string
  readonly #row: Row
  readonly #committed: Map<string, LastStarts>
  readonly #last: Map<string, number>

  /** @param replica any object that only the transactions of one replica share */
  constructor(replica: object, path: string, row: Row) {
    this.#path = path
    this.#row = row
    this.#committed = committedStarts.getOrInsertComputed(replica, () => new Map<string, LastStarts>())
    this.#last = new Map(pendingStarts.get(row) ?? this.#committed.get(path))
  }

  /** The next start's order. Without `limits`, only a start with options has an order, whose time `delayMs` and `replace` use. */
  next(workflow: string, mode: StartMode | undefined, now: number): StartOrder | undefined {
    if (kinds.get(workflow)?.workflow?.limits === undefined) return mode && packOrder({ at: uniqueMicros(now) })
    const times = { at: uniqueMicros(now), previous: this.#last.get(workflow) }
    this.#last.set(workflow, times.at)
    return packOrder(times)
  }

  /** Call it only when the function has succeeded, so that no later start waits for a start that was rolled back. */
  onReturned(): void {
    pendingStarts.set(this.#row, this.#last)
  }

  onCommitted(): void {
    if (this.#last.size === 0) return
    this.#committed.delete(this.#path)
    this.#committed.set(this.#path, this.#last)
    evictOldest(this.#committed, REMEMBERED_SENDERS)
  }
}
