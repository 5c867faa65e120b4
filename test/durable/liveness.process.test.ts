// The store says which replicas are alive, for runs and timers alike.
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { currentActor } from '../../index.ts'
import type { StoreWrite } from '../../store.ts'
import { openTestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { links, SWITCHED, untilMended } from './fixtures/switched-store.ts'
import { declareJobs, type Notes, storeOf } from './timers/support.ts'
import { declare, gate, serve } from './workflow/support.ts'

const options = { timeout: deadline(90_000) }

afterEach(() => links.clear())

/** A step and a timer that both do this work. */
function declareWork(work: () => unknown, timeoutMs: number) {
  const fire = async (self: Notes) => void self.state.push(await work())
  const plan = (self: Notes) => self.setTimer('t', 0, fire)
  const jobs = declareJobs({ plan, fire }, { retries: { fire: { timeoutMs, delayMs: 0 } } })
  const task = declare('task', async (flow) => {
    await flow.step('draft', () => 'drafted')
    return await flow.step('work', work)
  })
  return { jobs, task, plan }
}

test('a second program on the same store leaves the steps and timers of the first alone', options, async () => {
  const held = gate()
  const { jobs, task, plan } = declareWork(() => held.pass(), 60_000)
  const { act } = await serve([jobs, task], { store: SWITCHED })
  await act(() => Promise.all([task.get('1').start(), jobs.get('1').run(plan)]))
  await held.untilArrived(2)
  await using second = await openTestMesh({ store: SWITCHED, modules: [jobs, task] })
  // Longer than it waits for the record of a replica that has no heartbeat.
  await delay(14_000)
  held.open()
  await second.act(() => task.get('1').result())
  expect(held.arrived).toBe(2)
})

test('a replica deletes its heartbeat after its work, and then writes nothing', async () => {
  const { jobs, task, plan } = declareWork(() => {}, 1_000)
  const { act, replicas } = await serve([jobs, task], { store: SWITCHED })
  const store = await storeOf(replicas[0]!)
  const heartbeats = async () => (await store.list('greenroom/heartbeat/')).length
  expect(await heartbeats()).toBe(0)
  await act(() => Promise.all([task.get('idle').start(), jobs.get('idle').run(plan)]))
  await act(() => task.get('idle').result())
  expect(await heartbeats()).toBe(1)
  await eventually('the heartbeat is gone', async () => (await heartbeats()) === 0, 10_000)
  const requests: string[] = []
  links.set('a', { before: (method) => requests.push(method) })
  await eventually('it has polled three times', () => requests.filter((one) => one === 'due').length > 4, 10_000)
  expect(requests).not.toContain('commit')
})

test.each(['step', 'timer'])(
  'no %s begins on an answer of the store that comes after a takeover',
  options,
  async (key) => {
    const begun: string[] = []
    const { jobs, task, plan } = declareWork(() => begun.push(currentActor().name), 1_000)
    const { act, start, replicas } = await serve([jobs, task], { store: SWITCHED, drainMs: 5_000 })
    const isLastBeforeWork = ({ state, receipts }: StoreWrite) =>
      Buffer.from(state ?? []).includes('drafted') || receipts.some(({ id }) => /^h\d+$/.test(id))
    const after = async (method: string, writes: unknown) => {
      if (method !== 'commit' || !(writes as StoreWrite[]).some(isLastBeforeWork)) return
      links.set('a', { before: untilMended })
      await untilMended()
    }
    links.set('a', { after })
    await act<unknown>(() => (key === 'step' ? task.get(key).start() : jobs.get(key).run(plan)))
    await eventually('the link is cut', () => links.get('a')!.before !== undefined)
    await start('b')
    await eventually('the other replica has done the work', () => begun.length > 0, 60_000)
    links.clear()
    await eventually('the link is back', async () => await (await storeOf(replicas[0]!)).list('job/'))
    // A drain waits for all that the replica still means to do.
    await replicas[0]!.leave()
    expect(begun).toEqual(['b'])
  },
)
