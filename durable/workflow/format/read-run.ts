// Derives what a run's row does not say directly. The results are never stored.
//
//   field          if the row lacks it
//   isDispatched   The index sorts the run by `ticket` alone. All releases that share a store must agree on its fields.
//   priority       0
//   order          The run is sorted by `ticket`.
//   isCounted      The rates have counted the run if it has finished a step or started a child.
//   started        The nursery's number of ended children is unknown.
import { unpackOrder } from '../../kind/start-order.ts'
import type { OpenNursery, Run } from './run.ts'

/** What a row means for its queue. */
interface RunFacts {
  /** These two sort a tenant's runs. */
  readonly priority: number
  readonly enqueuedAtMicros: number
  /** When the run was last queued, in milliseconds since 1970. */
  readonly queuedAt: number
  /** Whether the rates have counted the run. */
  readonly isCounted: boolean
  /** Whether the run was told to count again, as by a retry, a restart or a step that had no token. */
  readonly isCountReset: boolean
}

export function readRun(run: Run): RunFacts {
  const { isDispatched = false, priority = 0, order, ticket, isCounted } = run
  return {
    priority: isDispatched ? priority : 0,
    enqueuedAtMicros: isDispatched && order !== undefined ? unpackOrder(order).at : ticket,
    queuedAt: queuedAt(run),
    isCounted: isCounted ?? (run.lastStep !== undefined || run.workflows.length > 0),
    isCountReset: isCounted === false,
  }
}

/** Counts a nursery's children. Both numbers are too low if some were started before the row had `started`. */
export function countChildren({ started, open }: OpenNursery): { ended: number; started: number; isKnown: boolean } {
  const ended = Math.max(0, (started ?? 0) - open)
  return { ended, started: ended + open, isKnown: started !== undefined }
}

function queuedAt({ ticket, order, wokenAt, begunAt }: Run): number {
  const startedAt = Math.floor(ticket / 1_000)
  // A start that was stored without a replica has its caller's time, and has waited since then.
  if (begunAt === undefined && order !== undefined && ticket === unpackOrder(order).at) return startedAt
  return Math.max(startedAt, wokenAt)
}
