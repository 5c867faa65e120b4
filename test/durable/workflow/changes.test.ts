import { expect, onTestFinished, test, vi } from 'vitest'
import type { Flow, WorkflowOptions } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { DAY, declare, serve, until } from './support.ts'

type Code = (flow: Flow) => Promise<unknown>

/** Runs the first code until it waits. `deploy` then replaces the replica with one that has other code. */
async function waitingRun(first: Code, others: ReturnType<typeof declare>[] = []) {
  const order = declare('order', first)
  const site = await serve([order, ...others])
  const run = order.get('17')
  await site.act(async () => {
    await run.start()
    return await until(run, 'waiting')
  })
  let replica = site.replicas[0]!
  const deploy = async (code: Code, options: WorkflowOptions = {}) => {
    await replica.leave()
    declare('order', code, options)
    replica = await site.start('next')
    return replica
  }
  return { ...site, run, deploy }
}

function effects() {
  const ran: string[] = []
  return {
    ran,
    step: (flow: Flow, name: string) =>
      flow.step(name, () => {
        ran.push(name)
        return name
      }),
  }
}

test('a run goes on in new code, whose later steps apply', async () => {
  const { ran, step } = effects()
  const { act, run, deploy } = await waitingRun(async (flow) => [await step(flow, 'charge'), await flow.receive('ok')])
  await deploy(async (flow) => [await step(flow, 'charge'), await flow.receive('ok'), await step(flow, 'mail')])
  await act(() => run.signal('ok', 1))
  expect(await act(() => run.result())).toEqual(['charge', 1, 'mail'])
  expect(ran).toEqual(['charge', 'mail'])
})

test.each<[string, (flow: Flow, step: (name: string) => Promise<unknown>) => Promise<unknown>, string]>([
  ['a step in front', async (_, step) => [await step('fraud'), await step('charge')], "added: { 'fraud'"],
  ['a step before the wait', async (_, step) => [await step('charge'), await step('fraud')], "added: { 'fraud'"],
  ['a removed step', (flow) => flow.receive('ok'), "removed: ['charge']"],
  ['an early return', async () => 'early', "removed: ['charge']"],
  [
    'a bug',
    async (_, step) => {
      await step('charge')
      return JSON.parse('{') as unknown
    },
    "'ok#1'",
  ],
  ['another operation of that name', (flow) => flow.sleep('charge', 1), 'another name'],
])('code with %s does nothing to a run, which goes on when fitting code is up', async (_, changed, cure) => {
  const { ran, step } = effects()
  const around =
    (body: Code): Code =>
    async (flow) => {
      try {
        return await body(flow)
      } catch (error) {
        await flow.shield(() => step(flow, 'refund'))
        throw error
      }
    }
  const first = around(async (flow) => [await step(flow, 'charge'), await flow.receive('ok')])
  const { act, run, deploy } = await waitingRun(first)
  const replica = await deploy(around((flow) => changed(flow, (name) => step(flow, name))))
  await act(() => run.signal('ok', 1))
  expect((await act(() => until(run, 'stuck'))).problem).toContain(cure)
  const stuck = async () => (await replica.act(() => readVitals())).entities![0]!.runs!
  await eventually('the vitals show it', async () => (await stuck()).problems[0]?.error.includes(cure))
  await deploy(first)
  expect(await act(() => run.result())).toEqual(['charge', 1])
  expect(ran).toEqual(['charge'])
})

test('declared changes give old runs a value, and new runs the step', async () => {
  const { ran, step } = effects()
  const { act, run, deploy } = await waitingRun(async (flow) => [await step(flow, 'old'), await flow.receive('ok')])
  const changes = { added: { fraud: 'unchecked' }, removed: ['old'] }
  await deploy(async (flow) => [await step(flow, 'fraud'), await flow.receive('ok')], { changes })
  const fresh = declare('order', async (flow) => [await step(flow, 'fraud'), await flow.receive('ok')], {
    changes,
  }).get('18')
  await act(async () => {
    await fresh.start()
    for (const one of [run, fresh]) await one.signal('ok', 1)
    expect([await run.result(), await fresh.result()]).toEqual([
      ['unchecked', 1],
      ['fraud', 1],
    ])
  })
  expect(ran).toEqual(['old', 'fraud'])
})

test('the children of a nursery that has left the code are cancelled and awaited first', async () => {
  const { ran, step } = effects()
  const child = declare('child', async (flow) => {
    try {
      await flow.sleep('long', DAY)
    } finally {
      await flow.shield(() => step(flow, 'clean'))
    }
  })
  const first: Code = (flow) =>
    flow.nursery('ship', async (nursery) => {
      await nursery.start('a', child)
      return flow.receive('ok')
    })
  const { act, run, deploy } = await waitingRun(first, [child])
  await act(() => until(child.get('17/order::ship#1/a'), 'waiting'))
  await deploy((flow) => step(flow, 'next'), { changes: { removed: ['ship', 'ok'] } })
  await act(() => run.signal('ok'))
  expect(await act(() => run.result())).toBe('next')
  expect(ran).toEqual(['clean', 'next'])
})

test('a release on trial refuses to start if an open run does not fit, and changes nothing', async () => {
  const { ran, step } = effects()
  const first: Code = async (flow) => [await step(flow, 'charge'), await flow.receive('ok')]
  const { act, run, start } = await waitingRun(first)
  vi.stubEnv('GREENROOM_TRIAL_UNTIL', String(Date.now() + 600_000))
  onTestFinished(() => void vi.unstubAllEnvs())
  const changed: Code = async (flow) => [await step(flow, 'fraud'), await first(flow)]
  declare('order', changed)
  expect(await failureOf(start('trial'))).toMatchObject({
    code: 'RUNS_DO_NOT_FIT',
    message: expect.stringContaining("added: { 'fraud'"),
  })
  expect(await act(() => run.read())).toMatchObject({ status: 'waiting' })
  declare('order', changed, { changes: { added: { fraud: null } } })
  await start('trial')
  expect(ran).toEqual(['charge'])
})

test('each run gets its own copy of an added value', async () => {
  const { act, run, deploy } = await waitingRun((flow) => flow.receive('ok'))
  const added = { load: { tags: [] }, client: { name: () => 'stub' } }
  await deploy(
    async (flow) => {
      const { tags } = await flow.step('load', () => ({ tags: ['new'] }))
      const client: unknown = await flow.step('client', () => ({}))
      tags.push((client as typeof added.client).name())
      await flow.receive('ok')
      return tags
    },
    { changes: { added } },
  )
  await act(() => run.signal('ok'))
  expect([await act(() => run.result()), added.load.tags]).toEqual([['stub'], []])
})
