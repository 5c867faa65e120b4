// A queued run as its dispatcher sees it, and its place in the store's index.
import { fieldText } from '../../fields/field-text.ts'
import { unpackOrder } from '../../kind/start-order.ts'
import { compareText } from '../../store/text-order.ts'
import { readRun } from './read-run.ts'
import { type Run, waitsOf } from './run.ts'

export type QueuedRun = Extract<Run, { status: 'queued' }>

export interface SlotRequest {
  readonly key: string
  /** Names this request, and later the granted slot. An id is never reused. */
  readonly id: string
  /** The tenant's key, not its name. See `tenantKey`. */
  readonly tenant: string
  readonly priority: number
  /** Orders requests of equal priority, in microseconds since 1970. It may differ from the run's `ticket`. */
  readonly ticket: number
  /** The ticket of its caller's previous start, which may still be on its way. */
  readonly after: number | undefined
  /** Whether the run's next step counts against the rate limits. */
  readonly needsToken: boolean
  /** The peer ids of the replicas whose code does not match the run's journal. */
  readonly misfits: readonly string[]
}

/** What decides the order within a tenant. */
export type Rank = Pick<SlotRequest, 'priority' | 'ticket' | 'key'>

export function requestOf(key: string, run: QueuedRun): SlotRequest {
  const { priority, enqueuedAtMicros, isCountReset } = readRun(run)
  return {
    key,
    id: run.slot,
    tenant: run.tenant,
    priority,
    ticket: enqueuedAtMicros,
    after: run.begunAt === undefined ? run.order && unpackOrder(run.order).previous : undefined,
    // A cancelled run usually ends without another step. If it needs a token after all, it queues again.
    needsToken: run.cancel === undefined ? needsToken(run) : isCountReset,
    misfits: run.misfits.map(({ peerId }) => peerId),
  }
}

/** Whether a run's next step may count against the rates. */
export function needsToken(run: Run): boolean {
  return isUncounted(run) || waitsOf(run).some(({ type }) => type === 'step')
}

/** Whether a run's next step is its first, or repeats one that was interrupted. */
export function isUncounted(run: Run): boolean {
  return run.crashes + run.stops > 0 || !readRun(run).isCounted
}

export function compareRanks(a: Rank, b: Rank): number {
  return b.priority - a.priority || a.ticket - b.ticket || compareText(a.key, b.key)
}

/**
 * A queued run's index field `group`. For priority 0 that is the tenant's key. Higher priorities
 * sort just before the key, and lower ones just after.
 */
export function groupOfQueued(run: QueuedRun): string {
  const { priority } = readRun(run)
  if (priority === 0) return run.tenant
  const stem = priority > 0 ? groupsOf(run.tenant).gte : run.tenant
  return `${stem} ${fieldText(-priority, 'a priority')}`
}

/** The range of a tenant's groups. */
export function groupsOf(tenant: string): { readonly gte: string; readonly lt: string } {
  return { gte: tenant.slice(0, -1), lt: `${tenant}!` }
}

/** Whether a slot comes with a token, which lets one step count against the rates. Without rates none is needed. */
export type TokenGrant = 'token' | 'noToken' | 'noRates'
