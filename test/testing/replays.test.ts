import { expect, test } from 'vitest'
import { type Flow, sleep } from '../../index.ts'
import { fakeClock, openTestMesh } from '../../testing/index.ts'
import { DAY, declare, range } from '../durable/workflow/support.ts'

const quick = declare('quick', () => 1)

const WAITS: Record<string, (flow: Flow) => Promise<unknown>> = {
  'a sleep': (flow) => flow.sleep('night', DAY),
  'a sleep of no time': (flow) => flow.sleep('blink', 0),
  'a signal that has come early': (flow) => flow.receive('early'),
  'a timeout': (flow) => flow.receive('never', { timeoutMs: 1 }).catch(() => {}),
  'a child that ends at once': (flow) => flow.call('child', quick),
  "a step's retry": (flow) => flow.step('flaky', ({ attempt }) => attempt > 1 || Promise.reject(new Error('busy'))),
}

async function playForgetful(wait: (flow: Flow) => Promise<unknown>, options = {}) {
  const counts = { calls: 0, effects: 0 }
  const forgetful = declare('forgetful', async (flow) => {
    let variable = 'lost'
    counts.calls += 1
    await flow.step('set', () => {
      counts.effects += 1
      variable = 'kept'
    })
    await wait(flow)
    return variable
  })
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules: [forgetful, quick], logLevel: 'error', ...options })
  return await mesh.act(async () => {
    await forgetful.get('1').signal('early')
    await forgetful.get('1').start()
    await clock.advance(DAY)
    return { result: (await forgetful.get('1').read()).result, ...counts }
  })
}

test.each(Object.keys(WAITS))('a run replays once after %s', async (name) => {
  expect(await playForgetful(WAITS[name]!)).toEqual({ result: 'lost', calls: 2, effects: 1 })
})

test('without replay, a function stays in memory through each kind of wait, as in production', async () => {
  const waitForAll = async (flow: Flow) => {
    for (const wait of Object.values(WAITS).slice(1)) await wait(flow)
  }
  expect(await playForgetful(waitForAll, { replay: false })).toEqual({ result: 'kept', calls: 1, effects: 1 })
})

test('advance() waits for a replay that takes many turns', async () => {
  const outcome = await playForgetful(async (flow) => {
    for (const _ of range(60)) await Promise.all([flow.step('a', () => 1), flow.step('b', () => 2)])
    await flow.sleep('night', DAY)
  })
  expect(outcome.result).toBe('lost')
})

test('a long run replays ever more rarely, but still after a wait with a new name', async () => {
  const { result, calls } = await playForgetful(async (flow) => {
    let isInMemory = false
    for (const _ of range(600)) await flow.sleep('tick', 1)
    await flow.step('mark', () => {
      isInMemory = true
    })
    await flow.receive('early')
    if (isInMemory) throw new Error('it has not replayed')
  })
  expect(result).toBe('lost')
  expect(calls).toBeLessThan(250)
})

test('the fake clock advances by a year, and fires each timer at its time', async () => {
  const yearly = declare('yearly', async (flow) => {
    const since = flow.now()
    for (const _ of range(12)) await flow.sleep('month', 30 * DAY)
    await flow.step('bill', () => sleep(1_000))
    return flow.now() - since
  })
  using clock = fakeClock()
  await using mesh = await openTestMesh({ modules: [yearly] })
  await mesh.act(() => yearly.get('1').start())
  await clock.advance(365 * DAY)
  expect(await mesh.act(() => yearly.get('1').read())).toMatchObject({ result: 360 * DAY + 1_000 })
})
