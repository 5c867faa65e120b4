import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, test } from 'vitest'
import { currentActor, type Flow, sleep } from '../../../../index.ts'
import { openTestMesh } from '../../../../testing/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { declare, gate, hang, range, serve, until, withoutAudits } from '../support.ts'
import { sharedStore } from './fixtures/shared-store.ts'

/** By then the dispatcher has looked for a failed commit once. */
const LATE_MS = 600

const by = (tenant: string) => tenant

beforeEach(withoutAudits)

test.for(['leave', 'die'] as const)(
  'tenants keep their turns when each dispatcher has to %s after a few',
  async (end) => {
    const served: string[] = []
    const work = async (tenant: string) => {
      served.push(tenant)
      if (served.length % 5 === 0) await hang()
    }
    const job = declare('job', (flow, tenant: string) => flow.step('work', () => work(tenant)), {
      limits: { by, total: { atOnce: 1 } },
    })
    const { act, replicas, start } = await serve([job], { store: sharedStore().url })
    await act(async () => {
      await job.pause()
      await Promise.all(range(400).map((at) => job.get(`${at}`).start(`tenant ${at % 20}`)))
      await job.resume()
    })
    for (const life of range(3)) {
      await eventually('a few have had a turn', () => served.length >= 5 * (life + 1))
      // A turn is stored a moment later. Those that are not are repeated.
      await delay(LATE_MS)
      await replicas[life]![end]()
      replicas.push(await start(`next ${life}`))
    }
    await eventually('a round is over', () => served.length >= 20)
    // Each interrupted job runs again.
    expect(new Set(served.slice(0, 20)).size).toBeGreaterThanOrEqual(12)
  },
)

test("a slot of a dead dispatcher cannot be taken after its successor's", async () => {
  const store = sharedStore()
  const held = gate()
  const job = declare('job', (flow, _priority: number) => flow.step('work', () => held.pass()), {
    limits: { atOnce: 1, priority: (priority) => priority },
  })
  const { act, replicas, start } = await serve([job], { store: store.url })
  const taking = store.delay('job/late', 'running')
  await act(() => job.get('late').start(0))
  const deliver = await taking
  await act(() => job.get('urgent').start(1))
  await replicas[0]!.die()
  await start('b')
  await held.untilArrived()
  await deliver()
  expect(await act(() => job.count({ where: { status: 'running' } }))).toBe(1)
  held.open()
  await act(() => until(job.get('late'), 'done'))
})

test.for(['queued', 'running', 'done'] as const)(
  'a queue goes on when a run becomes %s by a commit that has seemed to fail',
  async (status) => {
    const store = sharedStore()
    const keys: string[] = []
    const job = declare('job', (flow) => flow.step('work', () => keys.push(flow.key)), { limits: { atOnce: 1 } })
    const { act } = await serve([job], { store: store.url })
    await act(() =>
      job
        .get('first')
        .start()
        .then(() => job.get('first').result()),
    )
    const delivering = store.delay('job/late', status).then((deliver) => delay(LATE_MS).then(deliver))
    await act(() => job.get('late').start())
    await delivering
    await act(() => until(job.get('late'), 'done'))
    await act(() =>
      job
        .get('next')
        .start()
        .then(() => until(job.get('next'), 'done')),
    )
    expect(keys).toEqual(['first', 'late', 'next'])
  },
)

test('the runs that a stopping replica gives up late go on at another', async () => {
  const names: string[] = []
  const work = async () => {
    names.push(currentActor().name)
    if (currentActor().name === 'a')
      await hang().catch((error: unknown) => delay(100).then(() => Promise.reject(error)))
  }
  const job = declare('job', (flow) => flow.step('work', work), { limits: { atOnce: 1 } })
  const { act, replicas, start } = await serve([job])
  await act(() => job.get('1').start())
  await eventually('the step has begun', () => names.length > 0)
  await start('b')
  await replicas[0]!.leave()
  await act(() => until(job.get('1'), 'done'))
  expect(names).toEqual(['a', 'b'])
})

test('two programs in separate meshes keep to one limit on their store', async () => {
  const store = sharedStore()
  const steps = { begun: 0, running: 0, most: 0 }
  const work = async () => {
    steps.begun++
    steps.running++
    steps.most = Math.max(steps.most, steps.running)
    await sleep(40)
    steps.running--
  }
  const job = declare('job', (flow) => flow.step('work', work), { limits: { atOnce: 2 } })
  const { mesh } = await serve([job], { store: store.url })
  await using other = await openTestMesh({ store: store.url })
  await other.startActor('other', { modules: [job] })
  for (const i of range(60))
    await (i % 2 === 0 ? mesh : other).act(() =>
      job
        .get(`${i}`)
        .start()
        .then(() => sleep(10)),
    )
  for (const i of range(60)) await mesh.act(() => until(job.get(`${i}`), 'done', 10_000))
  expect(steps).toEqual({ begun: 60, running: 0, most: 2 })
})

test('two busy meshes on one store leave the queue to one dispatcher, until that has died', async () => {
  const store = sharedStore()
  const job = declare('job', (flow) => flow.step('work', () => sleep(50).then(() => currentActor().name)), {
    limits: { atOnce: 2 },
  })
  const { mesh, replicas } = await serve([job], { store: store.url })
  await using other = await openTestMesh({ store: store.url })
  const rival = await other.startActor('rival', { modules: [job] })
  const complete = (at: typeof mesh, key: string) =>
    at.act(async () => {
      await job.get(key).start()
      return (await until(job.get(key), 'done', 10_000)).result
    })
  let workers: unknown[] = []
  for (const round of range(10))
    workers = await Promise.all([complete(mesh, `a ${round}`), complete(other, `rival ${round}`)])
  // The first dispatcher, its rival, and the first again.
  expect(store.epochs.size).toBeLessThanOrEqual(3)
  expect(workers[0]).toBe(workers[1])

  const [holder, survivor] = workers[0] === 'a' ? [replicas[0]!, other] : [rival, mesh]
  await holder.die()
  expect(await complete(survivor, 'last')).not.toBe(workers[0])
})

test('a queue keeps its limit and its order through a restart on a store that cannot query', async () => {
  const store = sharedStore({ canQuery: false })
  const [held, events] = [gate(), [] as string[]]
  const work = async ({ key }: Flow) => {
    await held.pass()
    events.push(key)
    await sleep(1)
    events.push('end')
  }
  const job = declare('job', (flow) => flow.step('work', () => work(flow)), { limits: { atOnce: 1 } })
  const { act, replicas, start } = await serve([job], { store: store.url })
  for (const i of range(80)) await act(() => job.get(`${i}`).start())
  await held.untilArrived()
  await replicas[0]!.leave()
  await start('b')
  held.open()
  await act(() => job.get('79').result())
  expect(events).toEqual(range(80).flatMap((i) => [`${i}`, 'end']))
})

test('a tenant whose steps hang for ever takes only its own share of the totals', async () => {
  const job = declare('job', (flow, tenant: string) => flow.step('work', () => tenant === 'hung' && hang()), {
    limits: { by, atOnce: 2, total: { atOnce: 3, perSecond: 2 } },
  })
  const { act } = await serve([job], { count: 2 })
  await act(async () => {
    for (const i of range(5)) await job.get(`hung ${i}`).start('hung')
    await until(job.get('hung 1'), 'running')
    for (const i of range(2)) await job.get(`other ${i}`).start('other')
    await until(job.get('other 1'), 'done')
    expect(await job.count({ where: { status: 'queued' } })).toBe(3)
  })
})

test('runs go to the only replica whose code fits them, within its perReplica', async () => {
  const [held, names] = [gate(), [] as string[]]
  const fn = async (flow: Flow) => {
    await flow.step(currentActor().name === 'a' ? 'original' : 'renamed', () => {})
    if (flow.key === 'new') return
    await flow.receive('go')
    await flow.step('work', () => held.pass().then(() => names.push(currentActor().name)))
  }
  const job = declare('job', fn, { limits: { perReplica: 2 } })
  const { act, start } = await serve([job])
  const runs = range(10).map((i) => job.get(`${i}`))
  for (const run of runs) await act(() => run.start().then(() => until(run, 'waiting')))
  await Promise.all([start('b'), start('c')])
  for (const run of runs) await act(() => run.signal('go'))
  await held.untilArrived(2)
  await act(() =>
    job
      .get('new')
      .start()
      .then(() => until(job.get('new'), 'done')),
  )
  expect(held.arrived).toBe(2)
  held.open()
  for (const run of runs) await act(() => until(run, 'done'))
  expect(names).toEqual(runs.map(() => 'a'))
})

test('no row keeps the key of a queued or running run that was erased', async () => {
  const store = sharedStore()
  const job = declare('job', (flow) => flow.step('work', () => hang()), { limits: { atOnce: 1, perMinute: 100 } })
  const { act } = await serve([job], { count: 2, store: store.url })
  const keys = range(6).map((i) => `secret ${i}`)
  for (const key of keys) await act(() => job.get(key).start())
  await act(() => job.erase({ key: keys[0]! }))
  await eventually('the window has a queued key', async () => (await store.rowsWith('job/', keys[2]!)).length > 0)
  for (const key of keys.toReversed()) await act(() => job.erase({ key }))
  await eventually('no key is left', async () => (await store.rowsWith('job/', 'secret')).length === 0)
  await act(() => job.get('next').start())
  expect(await act(() => until(job.get('next'), 'running'))).toMatchObject({ status: 'running' })
})
