import { asRun, type QueuedRun } from './run.ts'
import { WorkflowRow } from './workflow-row.ts'

/** The queue of one tenant. The runs that wait are found by their fields. */
export interface Queue {
  holders: (readonly [key: string, id: string])[]
  /** The first runs that wait, in order. */
  next: QueuedRun[]
  /** Whether others wait behind those. */
  hasMore: boolean
  isReading: boolean
  /** How many runs have begun in each second of the last minute, and when the last of them did. */
  begun: [at: number, count: number][]
  auditAt: number
}

/** A queue's row. It also has the unused fields of a `new` run, because a kind has only one initial state. */
interface StoredQueue {
  timerAt: number
  queue?: Queue
}

/** One transaction on a queue's row. */
export class QueueRow extends WorkflowRow {
  /** Returns the row's queue. A new row first gets an empty one. */
  openQueue(): Queue {
    const stored: StoredQueue = asRun(this.self.state)
    stored.queue ??= { holders: [], next: [], hasMore: false, isReading: false, begun: [], auditAt: Infinity }
    return stored.queue
  }
}
