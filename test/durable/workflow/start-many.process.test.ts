import { expect, test } from 'vitest'
import { z } from 'zod'
import { openNursery } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { serveApplication, transact, usePostgres } from '../sql/support.ts'
import { DAY, declare, range, serve } from './support.ts'

const postgres = usePostgres()

const numbered = (count: number) => range(count).map((at) => [`'é${at}`, at] as const)

function declareJob() {
  const begun: number[] = []
  const job = declare('job', (flow, value: number) => flow.step('note', () => void begun.push(value)), {
    args: [z.number().min(0)],
    limits: { atOnce: 1 },
  })
  return { job, begun }
}

test('starts in a transaction run in their order, if and only if it commits', async () => {
  const { job, begun } = declareJob()
  const { act, client, requests } = await serveApplication(postgres(), [job])
  const starts = job.with({ transaction: client })
  await act(async () => {
    await expect(starts.startMany(numbered(2))).rejects.toThrow('begin')
    await client.query('begin')
    await starts.startMany(numbered(1_001))
    await client.query('rollback')
    await transact(client, () =>
      expect(starts.startMany([...numbered(1_001), ['bad', -1]])).rejects.toMatchObject({ index: 1_001 }),
    )
    expect([await requests(), await job.count()]).toEqual([0, 0])
    expect(await transact(client, () => starts.startMany(numbered(50)))).not.toContain(false)
    await eventually('all have begun', () => begun.length === 50)
    expect(begun).toEqual(range(50))

    const late = job.get('late').with({ transaction: client })
    await transact(client, () => Promise.all([starts.with({ delayMs: DAY }).startMany([['late', 1]]), late.cancel()]))
    await expect(late.result()).rejects.toMatchObject({ code: 'CANCELLED' })
  })
})

test('a cancel leaves no half of a list in a transaction', async () => {
  const { job } = declareJob()
  const { act, client, requests } = await serveApplication(postgres(), [job], { count: 0 })
  const write = () =>
    openNursery(async (nursery) => {
      const transaction = (text: string) => {
        if (text.includes('values')) nursery.cancel()
        return client.query(text)
      }
      await job.with({ transaction }).startMany(numbered(2_001))
    })
  await act(() => transact(client, write))
  expect(await requests()).toBe(2_001)
})

test('starts are stored while no replica is up', async () => {
  const { job, begun } = declareJob()
  const { act, start } = await serveApplication(postgres(), [job], { count: 0 })
  expect(await act(() => job.startMany(numbered(2)))).toEqual([true, true])
  expect(await act(() => job.startMany(numbered(3)))).toEqual([false, false, true])
  await start('a')
  await eventually('all have begun', () => begun.length === 3)
  expect(begun).toEqual(range(3))
})

test.each([
  ['die', 2],
  ['leave', 2],
  ['die', 1],
] as const)(
  'each start counts as new when a replica has to %s among %i, with a commit under way',
  async (end, count) => {
    const { job } = declareJob()
    const { act, client, replicas, countOf } = await serveApplication(postgres(), [job], { count })
    await client.query('begin; lock greenroom.timers in exclusive mode')
    const starting = act(() => job.with({ delayMs: DAY }).startMany(numbered(1_500)))
    await eventually('the commits wait', async () => (await countOf('pg_locks where not granted')) >= count)
    await Promise.all([replicas[0]![end](), client.query('commit')])
    expect(await starting).toEqual(range(1_500).map(() => true))
    expect(await countOf("greenroom.entities where path like 'job/''%'")).toBe(1_500)
  },
)

test.each([
  ['MAX_LISTED_STARTS', 0],
  ['MAX_LISTED_BYTES', 900_000],
])('an endless list meets %s', async (limit, length) => {
  const job = declare('job', (_flow, _text: string) => {})
  const { act } = await serve([job])
  const text = 'x'.repeat(length)
  function* endless() {
    for (;;) yield ['key', text] as const
  }
  await expect(act(() => job.startMany(endless()))).rejects.toMatchObject({ limit })
  expect(await act(() => job.count())).toBe(0)
})
