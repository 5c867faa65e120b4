// The rows of a queue, and the handlers of their messages. The rows are of the workflow's own kind, under reserved keys.
import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import { pageName } from '../../store/timer-names.ts'
import { asRun } from '../format/run.ts'
import { WorkflowRow } from './workflow-row.ts'
import type { QueueState, SpentToken, StoredWindow } from '../format/queue-state.ts'

/** The paused tenants of one workflow, and their names in UTF-8. @limit Workflows, with MAX_PAUSED_BYTES */
const MAX_PAUSED_TENANTS = 10_000
const MAX_PAUSED_BYTES = 500_000

/** One transaction on a row of a queue. */
export class QueueRow extends WorkflowRow {
  get state(): QueueState {
    return asRun(this.self.state)
  }

  /** Deletes the row if it is empty. This runs after every message's handler. */
  settle(): void {
    const { window, pauses, queue } = this.state
    if ((window ?? pauses ?? queue) === undefined) this.self.delete()
  }
}

/** Stores a new dispatcher's epoch, which fences out the previous dispatcher. Returns the stored grants and tokens. */
export function claimWindow({ state }: QueueRow, epoch: string, scan: string | undefined): StoredWindow {
  state.window = { entries: [], firstPage: 0, endPage: 0, tail: [], ...state.window, epoch, scan }
  return state.window
}

/**
 * Stores the pending grants and the token log. Returns false if another dispatcher has claimed the row.
 *
 * @param page a new last page of the token log
 */
export function storeWindow(row: QueueRow, window: StoredWindow, page: readonly SpentToken[] | undefined): boolean {
  const old = row.state.window
  if (old?.epoch !== window.epoch) return false
  for (let index = old.firstPage; index < window.firstPage; index++) row.deletePage(pageName(index))
  if (page !== undefined) row.self.setPage(window.endPage - 1, page)
  row.state.window = window
  return true
}

/** Tells the dispatcher that a slot or a request has ended. */
export function release({ queue }: QueueRow, id: string): void {
  queue.report(['free', id, false])
}

/** Pauses a tenant, or the whole workflow. @throws LimitExceeded */
export function pause({ state }: QueueRow, tenant: string | undefined): void {
  const { isAll = false, tenants: before = [] } = state.pauses ?? {}
  const tenants = tenant === undefined ? before : [...new Set(before).add(tenant)]
  if (tenants.length > MAX_PAUSED_TENANTS || Buffer.byteLength(tenants.join('')) > MAX_PAUSED_BYTES)
    throw new LimitExceeded(
      'MAX_PAUSED_TENANTS',
      `at most ${MAX_PAUSED_TENANTS} tenants can be paused, with names of ${MAX_PAUSED_BYTES} bytes: resume some, or pause all`,
    )
  state.pauses = { isAll: isAll || tenant === undefined, tenants }
}

/** Ends a tenant's pause, or all pauses. @throws InvalidArgument */
export function resume({ state, kind }: QueueRow, tenant: string | undefined): void {
  if (tenant !== undefined && state.pauses?.isAll === true)
    throw new InvalidArgument(`all of '${kind.name}' is paused, so one tenant cannot go on: resume it without a tenant`)
  const tenants = state.pauses?.tenants.filter((other) => tenant !== undefined && other !== tenant) ?? []
  state.pauses = tenants.length === 0 ? undefined : { isAll: false, tenants }
}
