// Migrates the queues that release 0.5.0 has stored. It had no dispatcher, and granted slots from a row for each tenant.
// Releases 0.6.0 to 0.8.0 keep such a row for each busy tenant too, to lock 0.5.0 out.
//
// Each dispatcher makes one pass over these rows before its first grant. A row changes only after its tenant's runs, so the
// next pass finishes one that was interrupted. Without such rows, the pass is one listing.
//
// Running runs need no change, because a takeover counts their slots like any others. A queued run whose tenant has no
// row yet is served unchanged, in the order of its start.
import { mapConcurrently } from '../../../node/async/map-concurrently.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import { pathOf, splitPath } from '../../store/format.ts'
import { listPages } from '../../store/paging.ts'
import { decodeRun, refOf } from '../format/local-calls.ts'
import { isTenantKey } from '../format/placement.ts'
import type { QueueState, SpentToken } from '../format/queue-state.ts'
import type { Run } from '../format/run.ts'
import { groupsOf } from '../format/slot-request.ts'
import type { QueueContext } from './queue-context.ts'
import { type Rates, steadyTime } from './rates.ts'

const TENANTS_AT_ONCE = 32
const RUNS_AT_ONCE = 200
/** A token of a tenant's row counts for a minute, and the rates add a margin. */
const TOKEN_MS = 61_000

interface StoredTenant {
  readonly tenant: string
  readonly state: QueueState
}

/** Queues the runs of each tenant's row anew, counts the row's tokens in `rates`, and deletes the row. @throws StoreFailed */
export async function migrateTenants(context: QueueContext, rates: Rates): Promise<void> {
  const { calls, kind } = context
  const migrate = async ({ tenant, state }: StoredTenant): Promise<void> => {
    if (state.queue !== undefined && state.isMigrated !== true) await requeueRuns(context, tenant)
    const tokens = await calls.callOnce(refOf(kind(), tenant), '$migrateTenant')
    for (const [, at] of tokens) rates.adopt([tenant, at + steadyTime() - wallTime()])
  }
  for await (const tenants of listTenants(context)) await mapConcurrently(tenants, TENANTS_AT_ONCE, migrate)
}

/** Whether {@link migrateTenants} has work. @throws StoreFailed */
export async function hasTenantRows(context: QueueContext): Promise<boolean> {
  for await (const tenants of listTenants(context)) if (tenants.length > 0) return true
  return false
}

async function* listTenants({ store, kind }: QueueContext): AsyncGenerator<StoredTenant[], void> {
  for await (const rows of listPages(store, pathOf(kind().name, QUEUE_PREFIX))) {
    const tenantRows = rows.filter(({ path }) => isTenantKey(splitPath(path).key))
    yield tenantRows.map(({ path, state }) => ({ tenant: splitPath(path).key, state: decodeRun(state) }))
  }
}

async function requeueRuns({ calls, finder, kind, scope }: QueueContext, tenant: string): Promise<void> {
  const keys: string[] = []
  const requeueBatch = async (): Promise<void> => {
    await Promise.all(keys.splice(0).map((key) => calls.callOnce(refOf(kind(), key), '$migrateRun')))
  }
  for await (const { key, run } of finder.queued(kind(), groupsOf(tenant), RUNS_AT_ONCE)) {
    scope.throwIfCancelled()
    if (waitsInTenantRow(run)) keys.push(key)
    if (keys.length === RUNS_AT_ONCE) await requeueBatch()
  }
  await requeueBatch()
}

function waitsInTenantRow({ status, isDispatched }: Run): boolean {
  return status === 'queued' && isDispatched !== true
}

// The handlers of the pass's messages. They take the rows of row/, which lies above this folder.

interface RunRow {
  readonly run: Run
  readonly now: number
  enqueue(): void
}

interface TenantRow {
  readonly state: QueueState
  readonly self: { readonly key: string }
  readonly now: number
  setTimer(at: number): void
}

/** Gives a run a request at the dispatcher. It keeps its place, and any slot that is on its way to it becomes void. */
export function migrateRun(row: RunRow): void {
  const { run, now } = row
  if (!waitsInTenantRow(run)) return
  // The row does not say when the run was queued again. That was at the end of its wait at the latest.
  if (run.begunAt !== undefined) run.wokenAt = Math.max(run.wokenAt, Math.min(now, run.wait?.until ?? now))
  row.enqueue()
}

/** Returns the tokens that still count. They stay in the row until they expire, in case another dispatcher takes over. */
export function migrateTenant(row: TenantRow): SpentToken[] {
  const { state, self, now } = row
  const begun = state.queue?.begun.filter(([at]) => at + TOKEN_MS > now) ?? []
  if (begun.length === 0) {
    delete state.queue
    return []
  }
  state.queue = { holders: [], begun }
  state.isMigrated = true
  row.setTimer(Math.max(...begun.map(([at]) => at)) + TOKEN_MS)
  return begun.flatMap(([at, count]) => Array.from({ length: count }, (): SpentToken => [self.key, at]))
}

/** Empties a migrated row when its tokens have expired. Any earlier timer was set by 0.5.0, and the pass still needs the row. */
export function expireTenant({ state }: TenantRow): void {
  if (state.isMigrated === true) delete state.queue
}

/** Handles the stored sends between the runs and the tenants' rows of 0.5.0. A takeover reads all that they would report. */
export function dropSend(): void {}
