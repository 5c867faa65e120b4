// Fills in the fields that a run's row may lack. Release 0.5.0 writes none of them, but keeps those that it finds.
//
//   field          if the row lacks it
//   isDispatched   Any slot or request is with a queue of 0.5.0. That release ignores `priority` and `order`, and does not
//                  set `wokenAt` when it queues a run.
//   priority       0
//   order          The run is sorted by `ticket`.
//   isCounted      The rates have counted the run if it has finished a step or started a child.
//   started        The nursery's number of ended children is unknown.
//
// The results are never stored, so a row keeps the bytes that every release expects.
import { unpackOrder } from '../../kind/start-order.ts'
import type { OpenNursery, Run } from './run.ts'

/** What a row means for its queue, whichever release has written it. */
interface RunFacts {
  /** Whether a dispatcher has the run's slot or request. */
  readonly isDispatched: boolean
  /** These two sort a tenant's runs. In a row that 0.5.0 can read, they give the index fields that it would compute. */
  readonly priority: number
  readonly enqueuedAtMicros: number
  /** When the run was last queued, in milliseconds since 1970. For a row of 0.5.0, the latest possible time. */
  readonly queuedAt: number
  /** Whether the rates have counted the run. */
  readonly isCounted: boolean
  /** Whether the run was told to count again, as by a retry, a restart or a step that had no token. */
  readonly isCountReset: boolean
}

export function readRun(run: Run): RunFacts {
  const { isDispatched = false, priority = 0, order, ticket, isCounted } = run
  return {
    isDispatched,
    priority: isDispatched ? priority : 0,
    enqueuedAtMicros: isDispatched && order !== undefined ? unpackOrder(order).at : ticket,
    queuedAt: queuedAt(run),
    isCounted: isCounted ?? (run.lastStep !== undefined || run.workflows.length > 0),
    isCountReset: isCounted === false,
  }
}

/** Counts a nursery's children. Both numbers are too low if release 0.5.0 has started some. */
export function countChildren({ started, open }: OpenNursery): { ended: number; started: number; isKnown: boolean } {
  const ended = Math.max(0, (started ?? 0) - open)
  return { ended, started: ended + open, isKnown: started !== undefined }
}

function queuedAt({ ticket, order, wokenAt, isDispatched, begunAt, wait }: Run): number {
  const startedAt = Math.floor(ticket / 1_000)
  // A start that was stored without a replica has its caller's time, and has waited since then.
  if (begunAt === undefined && order !== undefined && ticket === unpackOrder(order).at) return startedAt
  if (isDispatched === true || begunAt === undefined) return Math.max(startedAt, wokenAt)
  return Math.max(wokenAt, wait?.until ?? Infinity)
}
