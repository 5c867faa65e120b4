import { expect, test } from 'vitest'
import type { Flow, WorkflowLimits } from '../../../../index.ts'
import { fakeClock } from '../../../../testing/index.ts'
import { deadline } from '../../../support/headroom.ts'
import { DAY, declare, hang, range, serve } from '../support.ts'

type Job = (flow: Flow, note: () => void, round: number) => unknown

/** Returns the seconds at which the runs have called `note`. A key's first letter is its tenant. */
async function play(limits: WorkflowLimits, keys: string[], fn: Job): Promise<number[]> {
  using clock = fakeClock()
  const times: number[] = []
  const note = () => void times.push(clock.now() / 1_000)
  const job = declare('job', (flow, _tenant: string, round: number) => fn(flow, note, round), { limits })
  const { act } = await serve([job], { count: 2 })
  for (const key of keys) await act(() => job.get(key).start(key[0]!, 0))
  await clock.advance(DAY)
  expect(await act(() => job.count({ where: { status: { in: ['done', 'failed'] } } }))).toBe(keys.length)
  return times
}

const keys = (count: number) => range(count).map((i) => `a${i}`)
const oneStep: Job = (flow, note) => flow.step('send', note)
const failing = (note: () => void) => () => {
  note()
  throw new Error('429')
}

test('perSecond spreads the burst that perMinute allows', async () => {
  expect(await play({ perMinute: 5, perSecond: 2 }, keys(8), oneStep)).toEqual([0, 0, 1, 1, 2, 60, 60, 61])
})

test("a total rate holds beside each tenant's", async () => {
  const limits = { by: (tenant: string) => tenant, perMinute: 1, total: { perSecond: 2 } }
  // The tenants are alike, because any of them may have the first turn.
  expect(await play(limits, ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'], oneStep)).toEqual([0, 0, 1, 60, 60, 61])
})

test('each retry counts', async () => {
  const fn: Job = (flow, note) => flow.step('send', failing(note), { attempts: 3, delayMs: 0 })
  expect(await play({ perMinute: 2 }, keys(2), fn)).toEqual([0, 0, 60, 60, 120, 120])
})

test('each retry of steps that run together counts', async () => {
  const fn: Job = (flow, note) =>
    Promise.all(range(3).map(() => flow.step('send', failing(note), { attempts: 2, delayMs: 1_000 })))
  expect(await play({ perMinute: 2 }, keys(1), fn)).toEqual([0, 0, 0, 1, 60, 61])
})

test('a run that sleeps first counts only at its first step', async () => {
  const fn: Job = (flow, note) => flow.sleep('first', 10_000).then(() => flow.step('send', note))
  expect(await play({ perMinute: 2 }, keys(5), fn)).toEqual([10, 10, 70, 70, 130])
})

test.for([{ perMinute: 1 }, { total: { perMinute: 1 } }])(
  'later steps neither count nor wait under %j',
  async (limits) => {
    const fn: Job = async (flow, note) => {
      await flow.step('first', note)
      await flow.sleep('between', 5_000)
      await flow.step('second', note)
    }
    expect(await play(limits, keys(2), fn)).toEqual([0, 5, 60, 65])
  },
)

test('each round of a restart counts', async () => {
  const fn: Job = async (flow, note, round) => {
    await flow.step('poll', note)
    if (round < 2) await flow.restart('a', round + 1)
  }
  expect(await play({ perMinute: 1 }, keys(1), fn)).toEqual([0, 60, 120])
})

test('a run without a step counts', async () => {
  expect(await play({ perMinute: 1 }, keys(2), (_flow, note) => note())).toEqual([0, 60])
})

test.for(['leave', 'die'] as const)(
  'the count outlasts its replica (%s), and includes the interrupted step',
  async (how) => {
    using clock = fakeClock()
    const times: number[] = []
    const send = () => (times.push(clock.now()) === 100 ? hang() : undefined)
    const job = declare('job', (flow) => flow.step('send', send), { limits: { perMinute: 100 } })
    const { act, replicas, start } = await serve([job])
    await act(() => Promise.all(keys(200).map((key) => job.get(key).start())))
    await expect.poll(() => act(() => job.count({ where: { status: 'done' } }))).toBe(99)
    await replicas[0]![how]()
    await start('b')
    await expect.poll(() => clock.advance(10_000).then(() => times.length), { timeout: deadline(20_000) }).toBe(201)
    expect(times.slice(100).filter((at, i) => at - times[i]! < 60_000)).toEqual([])
  },
)
