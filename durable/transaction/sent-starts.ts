import { evictOldest } from '../../node/async/bounded.ts'
import { kinds } from '../kind/kind.ts'
import type { StartMode, StartOrder } from '../kind/run-requests.ts'
import { nextTicket } from '../kind/start-order.ts'
import type { Row } from './cache.ts'

/** The rows whose last starts a replica remembers. The next start of another row waits for none. */
const REMEMBERED_SENDERS = 1_000

/** The last ticket that a row has sent to each workflow. */
type Tickets = ReadonlyMap<string, number>

/** Of rows in use, whose writes may be pending. A refused write replaces the row, and so forgets them. */
const pendingTickets = new WeakMap<Row, Tickets>()
/** By replica and path. */
const committedTickets = new WeakMap<object, Map<string, Tickets>>()

/** Orders the starts that one transaction sends, after those of its row's earlier transactions. */
export class SentStarts {
  readonly #path: string
  readonly #row: Row
  readonly #committed: Map<string, Tickets>
  readonly #last: Map<string, number>

  /** @param replica any object that only the transactions of one replica share */
  constructor(replica: object, path: string, row: Row) {
    this.#path = path
    this.#row = row
    this.#committed = committedTickets.get(replica) ?? new Map<string, Tickets>()
    committedTickets.set(replica, this.#committed)
    this.#last = new Map(pendingTickets.get(row) ?? this.#committed.get(path))
  }

  /** The next start's place. Without `limits`, only a start with options needs a ticket, which says when it was made. */
  next(workflow: string, mode: StartMode | undefined, now: number): StartOrder | undefined {
    if (kinds.get(workflow)?.workflow?.limits === undefined) return mode && [nextTicket(now)]
    const order = [nextTicket(now), this.#last.get(workflow)] as const
    this.#last.set(workflow, order[0])
    return order
  }

  /** Call it when the function has succeeded. No later start waits for one that was rolled back. */
  onReturned(): void {
    pendingTickets.set(this.#row, this.#last)
  }

  onCommitted(): void {
    if (this.#last.size === 0) return
    this.#committed.delete(this.#path)
    this.#committed.set(this.#path, this.#last)
    evictOldest(this.#committed, REMEMBERED_SENDERS)
  }
}
