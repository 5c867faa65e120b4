// Finds out which slots and tokens earlier dispatchers have handed out. Each function throws StoreFailed.
import { wallTime } from '../../../node/scopes/clock.ts'
import { QUEUE_PREFIX } from '../../kind/run-names.ts'
import { pathOf, splitPath } from '../../store/format.ts'
import { newId } from '../../transaction/turn.ts'
import { refOf } from '../format/local-calls.ts'
import type { Dispatcher } from './dispatcher.ts'
import type { Line } from './tenant-queue.ts'
import { isTenantKey } from '../format/placement.ts'
import type { QueueContext } from './queue-context.ts'
import type { WindowEntry } from '../format/queue-state.ts'
import { steadyTime } from './rates.ts'

/** Makes a new dispatcher the only one that can hand out slots. */
export async function takeOver(context: QueueContext, dispatcher: Dispatcher): Promise<void> {
  const { entries, tokens } = await dispatcher.window.claim()
  for (const token of tokens) dispatcher.rates.inherit(token)
  await Promise.all(entries.map(async (entry) => await settleEntry(context, dispatcher, entry)))
  // No further run can take a slot now, so this finds all holders.
  for await (const { key, run } of context.finder.running(context.kind())) dispatcher.inherit(key, run, false)
  await dispatcher.backlog.beginFirstScan(dispatcher.window.lastTenant)
  dispatcher.window.open()
  dispatcher.dispatchSoon()
}

/** Does the same for one tenant, whose slots a replica of release 0.5.0 would hand out from the tenant's own row. */
export async function takeOverTenant(context: QueueContext, dispatcher: Dispatcher, line: Line): Promise<void> {
  const { tenant } = line
  const fence = newId()
  const old = await context.calls.callOnce(refOf(context.kind(), tenant), '$fence', fence)
  const { holders = [], begun = [] } = old ?? {}
  await Promise.all(holders.map(async (entry) => await settleEntry(context, dispatcher, entry)))
  for (const [at, count] of begun)
    for (let token = 0; token < count; token++) dispatcher.rates.inherit([tenant, at + steadyTime() - wallTime()])
  if (old !== undefined) dispatcher.backlog.reread(line)
  line.fence = fence
  dispatcher.wake(line)
}

/** Yields the tenants that have a row. */
export async function* storedTenants({ store, kind }: QueueContext): AsyncGenerator<string, void> {
  const prefix = pathOf(kind().name, QUEUE_PREFIX)
  for (let rows = await store.list(prefix); rows.length > 0; rows = await store.list(prefix, rows.at(-1)!.path))
    yield* rows.map(({ path }) => splitPath(path).key).filter(isTenantKey)
}

/** Makes sure that a request gets no slot any more, or else counts the one that it has got. */
async function settleEntry({ calls, kind }: QueueContext, dispatcher: Dispatcher, entry: WindowEntry): Promise<void> {
  const [key, id, tenantOfToken] = entry
  const ref = refOf(kind(), key)
  const isRevoked = await calls.callOnce(ref, '$revoke', id)
  if (isRevoked) return
  const run = await calls.load(ref.path)
  if (run.status === 'running' && run.slot === id) return dispatcher.inherit(key, run, tenantOfToken !== undefined)
  if (tenantOfToken === undefined) return
  dispatcher.rates.grant(tenantOfToken)
  dispatcher.spendToken(tenantOfToken)
}
