// The fence against release 0.5.0, which has no dispatcher and grants slots from a row for each tenant. Before a tenant's
// first slot, the dispatcher gives that row a version which 0.5.0 refuses, and counts what the row has granted. It deletes
// the row when it evicts the tenant, so that 0.5.0 can serve the tenant again after a rollback.
import { areaLog } from '../../../node/actor/log.ts'
import type { BackgroundTask } from '../../../node/async/background-task.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import type { Self } from '../../kind/entity-types.ts'
import { ENTITY_POLL_MS } from '../../kind/protocol.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import { pathOf, splitPath } from '../../store/format.ts'
import { listPages } from '../../store/paging.ts'
import { storeTask } from '../../store/retry-log.ts'
import { newId } from '../../transaction/invocation.ts'
import { refOf } from '../format/local-calls.ts'
import { isTenantKey } from '../format/placement.ts'
import type { OldQueue, OldRequest, PendingGrant, QueueState } from '../format/queue-state.ts'
import type { Backlog } from './backlog.ts'
import type { Report } from './hints.ts'
import type { PendingGrants } from './pending-grants.ts'
import type { QueueContext } from './queue-context.ts'
import { type Rates, steadyTime } from './rates.ts'
import type { TenantQueue } from './tenant-queue.ts'

const FENCES_AT_ONCE = 256
/** A stopping replica waits this long for the deletion of its idle tenants' rows. */
const LAST_UNFENCE_MS = 500

interface FenceOptions {
  readonly rates: Rates
  readonly backlog: Backlog
  readonly grants: PendingGrants
  readonly revokeOrAdopt: (grant: PendingGrant) => Promise<void>
  readonly onFenced: (queue: TenantQueue) => void
}

/** The fences of one dispatcher. */
export class TenantFences {
  readonly #context: QueueContext
  readonly #options: FenceOptions
  readonly #task: BackgroundTask
  readonly #unfenced = new Set<TenantQueue>()
  /** Each fence has an id, so that a late `$unfence` cannot remove a newer fence. */
  readonly #ids = new WeakMap<TenantQueue, string>()

  constructor(context: QueueContext, options: FenceOptions) {
    this.#context = context
    this.#options = options
    this.#task = storeTask(context.scope, "claiming a queue's tenants", ENTITY_POLL_MS, () => this.#fenceAll())
  }

  /** Whether a tenant is fenced. Only then may the dispatcher grant its slots. */
  has(queue: TenantQueue): boolean {
    return this.#ids.has(queue)
  }

  /** Fences a tenant in the background. */
  add(queue: TenantQueue): void {
    this.#unfenced.add(queue)
    this.#task.wake()
  }

  /** Opens a queue for each tenant that has a row, so that evicting the tenant deletes the row. @throws StoreFailed */
  async adoptStored(): Promise<void> {
    for await (const tenant of tenantsWithRow(this.#context)) this.#options.backlog.queueOf(tenant)
  }

  async remove(queue: TenantQueue): Promise<void> {
    const { calls, kind } = this.#context
    await calls.call(refOf(kind(), queue.tenant), '$unfence', this.#ids.get(queue)!)
  }

  /** Makes one attempt to unfence each tenant that has no runs and no counted tokens. @throws StoreFailed */
  async removeIdle(): Promise<void> {
    const { calls, kind } = this.#context
    const { backlog, rates } = this.#options
    const idle = backlog.queues
      .values()
      .filter((queue) => queue.isIdle && this.has(queue) && !rates.isCounting(queue.tenant))
    await Promise.all(
      idle.map((queue) => calls.callOnce(refOf(kind(), queue.tenant), '$unfence', this.#ids.get(queue)!)),
    )
  }

  async #fenceAll(): Promise<void> {
    while (this.#unfenced.size > 0 && !this.#context.scope.cancelled) {
      // The likely grants are stored meanwhile, so a new tenant's first slot waits for one commit instead of two.
      this.#options.grants.writeNow()
      const batch = this.#unfenced.values().take(FENCES_AT_ONCE)
      await Promise.all(batch.map((queue) => this.#fence(queue)))
    }
  }

  async #fence(queue: TenantQueue): Promise<void> {
    const { calls, kind } = this.#context
    const { rates, backlog, revokeOrAdopt, onFenced } = this.#options
    const id = newId()
    const old = await calls.callOnce(refOf(kind(), queue.tenant), '$fence', id)
    const { holders = [], begun = [] } = old ?? {}
    await Promise.all(holders.map(revokeOrAdopt))
    for (const [at, count] of begun)
      for (let token = 0; token < count; token++) rates.adopt([queue.tenant, at + steadyTime() - wallTime()])
    if (old !== undefined) backlog.reread(queue)
    this.#ids.set(queue, id)
    this.#unfenced.delete(queue)
    onFenced(queue)
  }
}

/** @throws StoreFailed */
export async function* tenantsWithRow({ store, kind }: QueueContext): AsyncGenerator<string, void> {
  for await (const rows of listPages(store, pathOf(kind().name, QUEUE_PREFIX)))
    yield* rows.map(({ path }) => splitPath(path).key).filter(isTenantKey)
}

/** Gives a stopping replica a moment to remove its fences. The next dispatcher removes any that are left. */
export async function waitForLastUnfence(unfencing: Promise<void> = Promise.resolve()): Promise<void> {
  const logged = unfencing.catch((error: unknown) =>
    areaLog('store').debug(`the rows of idle tenants stay in the store: ${describeError(error)}`),
  )
  await waitAtMost(LAST_UNFENCE_MS, logged)
}

/** One transaction on a tenant's row, as a `QueueRow` of row/queue-row.ts. The handlers of its messages follow. */
interface TenantRow {
  readonly state: QueueState
  readonly self: Self<unknown>
  readonly queue: { report(report: Report): void }
  requireVersion(): void
  setTimer(at: number): void
}

/** Keeps replicas of 0.5.0 from granting a tenant's slots. Returns what they have granted before. */
export function fenceTenant(row: TenantRow, id: string): OldQueue | undefined {
  const { state } = row
  row.requireVersion()
  row.setTimer(Infinity)
  state.fence = id
  state.queue &&= { holders: state.queue.holders, begun: state.queue.begun }
  return state.queue
}

export function unfenceTenant({ state, self }: TenantRow, id: string): void {
  if (state.fence === id) self.delete()
}

/** Frees a slot, both in a queue of 0.5.0 and at the dispatcher. An erase frees slots in this way too. */
export function freeSlot(row: TenantRow, id: string): void {
  const { queue, fence } = row.state
  if (queue !== undefined) queue.holders = queue.holders.filter((holder) => holder[1] !== id)
  if (queue !== undefined && fence === undefined) reportTenant(row)
  row.queue.report(['free', id, false])
}

/** Tells the dispatcher of a run that 0.5.0 has queued. Without `queued`, the dispatcher rereads the tenant's runs. */
export function reportTenant({ queue, self }: TenantRow, queued?: OldRequest): void {
  if (queued === undefined) return queue.report(['tenant', self.key])
  // Each `tenant` hint voids the dispatcher's running read, so such a hint for every start would stall the tenant.
  const [key, id, ticket, needsToken] = queued
  queue.report([
    'queued',
    { key, id, tenant: self.key, priority: 0, ticket, after: undefined, needsToken, misfits: [] },
  ])
}
