// The rows of a queue, and the handlers of their messages. They are of the workflow's own kind, under reserved keys.
import { InvalidArgument, LimitExceeded } from '../../../node/errors/errors.ts'
import { pageName } from '../../store/timer-names.ts'
import { asRun } from '../format/run.ts'
import { WorkflowRow } from './workflow-row.ts'
import type { OldQueue, OldRequest, QueueState, SpentToken, StoredWindow } from '../format/queue-state.ts'

/** The paused tenants of one workflow, and their names in UTF-8. @limit Workflows, with MAX_PAUSED_BYTES */
const MAX_PAUSED_TENANTS = 10_000
const MAX_PAUSED_BYTES = 500_000

/** One transaction on a row of a queue. */
export class QueueRow extends WorkflowRow {
  get state(): QueueState {
    return asRun(this.self.state)
  }

  /** Deletes a row that holds nothing. Every message ends with it. */
  settle(): void {
    const { window, pauses, fence, queue } = this.state
    if ((window ?? pauses ?? fence ?? queue) === undefined) this.self.delete()
  }
}

/** Fences out the last dispatcher, and returns what it has left. */
export function claimWindow({ state }: QueueRow, epoch: string): StoredWindow {
  state.window = { entries: [], firstPage: 0, endPage: 0, tail: [], ...state.window, epoch }
  return state.window
}

/** Returns false if another dispatcher has claimed the row. @param page a new last page of the log */
export function storeWindow(row: QueueRow, window: StoredWindow, page: readonly SpentToken[] | undefined): boolean {
  const old = row.state.window
  if (old?.epoch !== window.epoch) return false
  for (let index = old.firstPage; index < window.firstPage; index++) row.deletePage(pageName(index))
  if (page !== undefined) row.self.setPage(window.endPage - 1, page)
  row.state.window = window
  return true
}

/** Pauses a tenant, or all. @throws LimitExceeded */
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

/** Keeps replicas of 0.5.0 from handing out a tenant's slots. Returns what they have handed out before. */
export function fenceTenant(row: QueueRow, id: string): OldQueue | undefined {
  const { state } = row
  row.requireVersion()
  row.setTimer(Infinity)
  state.fence = id
  state.queue &&= { holders: state.queue.holders, begun: state.queue.begun }
  return state.queue
}

export function unfenceTenant({ state, self }: QueueRow, id: string): void {
  if (state.fence === id) self.delete()
}

export function release(row: QueueRow, id: string): void {
  const { queue, fence } = row.state
  if (queue !== undefined) queue.holders = queue.holders.filter((holder) => holder[1] !== id)
  if (queue !== undefined && fence === undefined) reportTenant(row)
  row.queue.report(['free', id, false])
}

/** Tells the dispatcher of a run that release 0.5.0 has queued, or else has it read all those of the tenant. */
export function reportTenant({ queue, self }: QueueRow, queued?: OldRequest): void {
  if (queued === undefined) return queue.report(['tenant', self.key])
  // Each report of the tenant voids the running read, so a stream of them would stop its line.
  const [key, id, ticket, needsToken] = queued
  queue.report([
    'queued',
    { key, id, tenant: self.key, priority: 0, ticket, after: undefined, needsToken, misfits: [] },
  ])
}
