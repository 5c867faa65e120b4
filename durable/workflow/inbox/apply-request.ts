// The message `$request`. Its commit also deletes the request, and is refused if that is gone.
import { isClockFaked } from '../../../node/scopes/clock.ts'
import type { Origin, SqlRequest, StartOrder } from '../../kind/run-requests.ts'
import { uniqueMicros, packOrder, unpackOrder } from '../../kind/start-order.ts'
import { cancelAs, signal } from '../row/requests.ts'
import type { RunRow } from '../row/run-row.ts'
import { begin, reportUnlessQueued, refuseStart } from '../row/starts.ts'
import type { InboxRequest } from '../format/read-request.ts'

const POSTPONED_MS = 1_000

/**
 * Applies one request. The function is async so that it is the first change of its commit, because the store checks
 * only the first change's timer.
 */
export async function applyRequest(row: RunRow, request: InboxRequest, stored: StartOrder): Promise<void> {
  // A start without a transaction has its caller's order. A test's clock is not the database's.
  const ofCaller = request.type === 'start' ? request.origin?.order : undefined
  const order: StartOrder = ofCaller ?? (isClockFaked() ? packOrder({ at: uniqueMicros(row.now) }) : stored)
  if (request.type === 'start') return start(row, request, { ...request.origin, order })
  if (request.type === 'signal') signal(row, request.name, request.value)
  else if (request.type === 'cancel') cancelAs(row, request.origin?.user)
  else {
    clearRefused(row)
    refuseStart(row, request.error)
  }
  reportUnlessQueued(row, order)
}

/** The time at which a request counts against deadlines: when it was made, even if no replica was up to apply it. */
export function timeOfRequest({ now }: RunRow, order: StartOrder): number {
  return isClockFaked() ? now : Math.min(now, unpackOrder(order).at / 1_000)
}

/** Keeps a wait from timing out before its run's requests are applied. */
export function postponeTimer(row: RunRow): void {
  row.forgetFiredTimer()
  row.setTimer(row.now + POSTPONED_MS)
}

function start(row: RunRow, { args, mode }: Extract<SqlRequest, { type: 'start' }>, origin: Origin): void {
  clearRefused(row)
  // An earlier start is stored as a send, so this start is a duplicate.
  if (row.run.isStarting === true && mode?.replace !== true) return reportUnlessQueued(row, origin.order)
  // Only a send can have overtaken this request, because calls wait for committed requests.
  if (mode?.replace === true) row.run.decidedAt = row.run.sentAt
  begin(row, args, origin, mode)
}

/** Deletes a run whose start was refused, so that the corrected start is no duplicate. */
function clearRefused(row: RunRow): void {
  const { status, begunAt, workflows } = row.run
  if (status !== 'failed' || begunAt !== undefined) return
  row.delete()
  // An erase must still find the children of a run that was replaced.
  row.run.workflows = workflows
}
