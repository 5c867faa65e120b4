// A queued run as its dispatcher sees it, and its place in the store's index.
import { fieldText } from '../../fields/field-text.ts'
import { compareText } from '../../store/text-order.ts'
import { type Run, waitsOf } from './run.ts'

export type QueuedRun = Extract<Run, { status: 'queued' }>

export interface SlotRequest {
  readonly key: string
  /** Names this one request, and then its slot. A run never gets an id back. */
  readonly id: string
  readonly tenant: string
  readonly priority: number
  readonly ticket: number
  /** The ticket of its caller's previous start, which may still be on its way. */
  readonly after: number | undefined
  /** Whether it counts against the rates. */
  readonly needsToken: boolean
  /** The peer ids of the replicas whose code does not fit it. */
  readonly misfits: readonly string[]
}

/** What decides the order within a tenant. */
export type Rank = Pick<SlotRequest, 'priority' | 'ticket' | 'key'>

export function requestOf(key: string, run: QueuedRun): SlotRequest {
  return {
    key,
    id: run.slot,
    tenant: run.tenant,
    priority: priorityOf(run),
    ticket: ticketOf(run),
    after: run.begunAt === undefined ? run.order?.[1] : undefined,
    // A cancelled run mostly ends without a further step. Otherwise it asks again.
    needsToken: run.cancel === undefined ? needsToken(run) : run.isCounted === false,
    misfits: run.misfits.map(({ peerId }) => peerId),
  }
}

/** Whether a run's next step may count against the rates. */
export function needsToken(run: Run): boolean {
  return isUncounted(run) || waitsOf(run).some(({ type }) => type === 'step')
}

/** Whether a run's next step is its first, or repeats one that was interrupted. */
export function isUncounted({ isCounted, lastStep, workflows, crashes, stops }: Run): boolean {
  return crashes + stops > 0 || !(isCounted ?? (lastStep !== undefined || workflows.length > 0))
}

/** When a run was last queued. Release 0.5.0 does not store that, so this is then the latest time that is possible. */
export function queuedAt({ ticket, order, wokenAt, isDispatched, begunAt, wait }: Run): number {
  // A stored start has its caller's ticket, and has waited since then.
  if (begunAt === undefined && ticket === order?.[0]) return Math.floor(ticket / 1_000)
  if (isDispatched === true || begunAt === undefined) return Math.max(Math.floor(ticket / 1_000), wokenAt)
  return Math.max(wokenAt, wait?.until ?? Infinity)
}

export function compareRanks(a: Rank, b: Rank): number {
  return b.priority - a.priority || a.ticket - b.ticket || compareText(a.key, b.key)
}

/** The field `group`. For priority 0 it is the tenant, as in release 0.5.0. The others sort just before and after that. */
export function groupOfQueued(run: QueuedRun): string {
  const priority = priorityOf(run)
  if (priority === 0) return run.tenant
  const stem = priority > 0 ? groupsOf(run.tenant).gte : run.tenant
  return `${stem} ${fieldText(-priority, 'a priority')}`
}

/** The range of a tenant's groups. */
export function groupsOf(tenant: string): { readonly gte: string; readonly lt: string } {
  return { gte: tenant.slice(0, -1), lt: `${tenant}!` }
}

/** The field `ticket`. A row that release 0.5.0 can read must have the fields that it would compute. */
export function ticketOf({ isDispatched, order, ticket }: Run): number {
  return isDispatched === true && order !== undefined ? order[0] : ticket
}

function priorityOf({ isDispatched, priority = 0 }: Run): number {
  return isDispatched === true ? priority : 0
}

/** Whether a slot comes with a token, which lets one step count against the rates. Without rates none is needed. */
export type TokenGrant = 'token' | 'noToken' | 'noRates'
