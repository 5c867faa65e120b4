// These tests turn the rows of this build into those of a queue without a dispatcher. test/stored/ has recorded ones.
import { beforeEach, expect, test, vi } from 'vitest'
import { pack, pathOf, toBytes } from '../../../../durable/store/format.ts'
import { StoreFailed } from '../../../../durable/store/store.ts'
import { decodeRun } from '../../../../durable/workflow/format/local-calls.ts'
import { tenantKey } from '../../../../durable/workflow/format/placement.ts'
import { newRun } from '../../../../durable/workflow/format/run.ts'
import type { WorkflowLimits } from '../../../../index.ts'
import { wallTime } from '../../../../node/scopes/clock.ts'
import { fakeClock } from '../../../../testing/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { DAY, declare, gate, range, serve, until, withoutAudits } from '../support.ts'
import openShared, { sharedStore } from './fixtures/shared-store.ts'

const TENANT_ROW = pathOf('job', tenantKey('acme'))

beforeEach(withoutAudits)

/** Leaves jobs of the tenant `acme` that wait in its row, with the workflow paused and no replica. */
async function leaveJobs(count: number, limits: WorkflowLimits, tenantRow: object, work: (key: string) => unknown) {
  const store = sharedStore()
  const job = declare('job', (flow) => flow.step('work', () => work(flow.key)), {
    limits: { by: () => 'acme', ...limits },
  })
  const served = await serve([job], { store: store.url })
  await served.act(async () => {
    await job.pause()
    for (const key of range(count)) await job.get(`${key}`).start()
  })
  await served.replicas[0]!.leave()
  for (const key of range(count))
    await changeRow(pathOf('job', `${key}`), { isDispatched: undefined, order: undefined })
  await changeRow(TENANT_ROW, tenantRow)
  return { ...served, job }
}

async function changeRow(path: string, changes: object): Promise<void> {
  const { rev, state } = await loadRow(path)
  const changed = toBytes(pack({ ...(state === undefined ? newRun() : decodeRun(state)), ...changes }, 'a row'))
  const nothingElse = { receipts: [], clearsTimers: false, deleteTimers: [], setTimers: [] }
  await openShared().commit([{ path, base: rev, rev: rev + 1, version: 0, state: changed, ...nothingElse }])
}

async function loadRow(path: string) {
  const [row] = await openShared().load([{ path }])
  return row!
}

async function untilTenantRowIsGone(): Promise<void> {
  await eventually("the tenant's row is gone", async () => (await loadRow(TENANT_ROW)).state === undefined)
}

test('a migration that fails midway is finished later, and the jobs keep their order and their limit', async () => {
  const held = gate()
  const begun: string[] = []
  const work = async (key: string) => {
    begun.push(key)
    await held.pass()
  }
  const { act, start, job } = await leaveJobs(
    12,
    { atOnce: 2 },
    { queue: { holders: [['0', 'slot']], begun: [] } },
    work,
  )
  const store = openShared()
  const commit = store.commit.bind(store)
  let hasFailed = false
  vi.spyOn(store, 'commit').mockImplementation(async (writes) => {
    if (hasFailed || writes.every(({ path }) => path !== 'job/7')) return await commit(writes)
    hasFailed = true
    await commit(writes.filter(({ path }) => path !== 'job/7'))
    throw new StoreFailed('the connection is lost', { isTransient: true })
  })

  await start('b')
  await untilTenantRowIsGone()
  const rows = await Promise.all(range(12).map((key) => loadRow(`job/${key}`)))
  expect(hasFailed).toBe(true)
  expect(rows.map(({ version, state }) => [version, decodeRun(state).isDispatched])).toEqual(rows.map(() => [1, true]))

  await act(() => job.resume())
  await held.untilArrived(2)
  expect(await act(() => job.count({ where: { status: 'running' } }))).toBe(2)
  held.open()
  await act(() => until(job.get('11'), 'done'))
  expect(begun.map(Number)).toEqual(range(12))
})

test("the tokens in a tenant's row count once for each dispatcher, and the row goes when they expire", async () => {
  using clock = fakeClock()
  const seconds: number[] = []
  const tenantRow = { fence: 'of the last release', queue: { holders: [], begun: [[wallTime(), 2]] } }
  const { act, start, job } = await leaveJobs(4, { perMinute: 3 }, tenantRow, () => seconds.push(clock.now() / 1_000))
  const first = await start('b')
  await eventually('the row is migrated', async () => 'isMigrated' in decodeRun((await loadRow(TENANT_ROW)).state))
  await first.leave()

  await start('c')
  await act(() => job.resume())
  await act(() => until(job.get('0'), 'done'))
  await clock.advance(DAY)
  expect(seconds).toEqual([0, 60, 60, 60])
  await untilTenantRowIsGone()
})

test("a job that was queued again after a wait is not as old as its wait's beginning", async () => {
  using clock = fakeClock()
  const { start } = await leaveJobs(1, { atOnce: 1 }, { queue: { holders: [], begun: [] } }, () => {})
  const since = wallTime()
  await changeRow('job/0', {
    begunAt: since,
    wait: { type: 'sleep', id: 'nap#1', since, until: since + DAY, scopes: [''] },
  })
  await clock.advance(2 * DAY)
  await start('b')
  await untilTenantRowIsGone()
  expect(decodeRun((await loadRow('job/0')).state).wokenAt).toBe(since + DAY)
})

test('a fence is deleted without a write to any run, and a job that waits beside it is served', async () => {
  const { act, start, job } = await leaveJobs(1, { atOnce: 1 }, { fence: 'of the last release' }, () => {})
  const before = await loadRow('job/0')
  await start('b')
  await untilTenantRowIsGone()
  expect((await loadRow('job/0')).rev).toBe(before.rev)
  await act(() => job.resume())
  await act(() => until(job.get('0'), 'done'))
})
