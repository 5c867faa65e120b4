import { expect, test } from 'vitest'
import type { ExposedModule, Flow, WorkflowChanges } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { world } from './retry-support.ts'
import { DAY, declare, gate, range, serve, until } from './support.ts'

/** Starts a run whose code calls an operation 'old'. `deploy` replaces the replica with one that has another name for it. */
async function oldRun(code: (flow: Flow, name: string) => Promise<unknown>, others: ExposedModule[] = [], drainMs = 0) {
  const order = declare('order', (flow) => code(flow, 'old'))
  const site = await serve([order, ...others], { drainMs, replay: true })
  const run = order.get('17')
  await site.act(() => run.start())
  let replica = site.replicas[0]!
  const deploy = async (changes: WorkflowChanges, name = 'new') => {
    await replica.leave()
    declare('order', (flow) => code(flow, name), { changes })
    replica = await site.start('next')
  }
  return { ...site, order, run, deploy }
}

const RENAMED = { renamed: { old: 'new' } }
const REPLACED = { added: { new: 'declared' }, removed: ['old'] }

test('a stuck run advises `renamed`, which repeats nothing, also after a second renaming', async () => {
  const { step, done } = world()
  const { act, run, deploy } = await oldRun(async (flow, name) => [
    await step(flow, name),
    await flow.receive('ok'),
    await step(flow, name),
  ])
  await act(() => until(run, 'waiting'))
  await deploy({})
  await act(() => run.signal('ok', 1))
  expect((await act(() => until(run, 'stuck'))).problem).toContain("renamed: { 'old': 'new' }")
  await deploy({ renamed: { old: 'new', new: 'newer' } }, 'newer')
  expect([await act(() => run.result()), done]).toEqual([
    ['old', 1, 'newer'],
    ['old', 'newer'],
  ])
})

test('a renamed step that was interrupted keeps its key, and so does a newer run when the entry is deleted', async () => {
  const { effect, countKeys } = world()
  const gates = { 17: gate(), 18: gate() }
  const { act, order, run, deploy } = await oldRun((flow, name) =>
    flow.step(name, ({ id }) => effect(flow.key, id) && gates[flow.key as '17'].pass()),
  )
  await gates[17].untilArrived()
  await deploy(RENAMED)
  gates[17].open()
  await act(() => run.result())
  await act(() => order.get('18').start())
  await gates[18].untilArrived()
  await deploy({})
  gates[18].open()
  await act(() => order.get('18').result())
  expect([gates[17].arrived, gates[18].arrived, countKeys('17'), countKeys('18')]).toEqual([2, 2, 1, 1])
})

test.each(['old', 'new'])("a renamed receive takes the signal '%s'", async (signal) => {
  const { act, run, deploy } = await oldRun((flow, name) => flow.receive([name, 'other']))
  await act(() => until(run, 'waiting'))
  await deploy(RENAMED)
  await act(() => run.signal(signal, 1))
  expect(await act(() => until(run, 'done'))).toMatchObject({ result: { name: 'new', value: 1 } })
})

test('renamed calls and children are not started again', async () => {
  const { step, done } = world()
  const child = declare('child', (flow) => step(flow, 'work'))
  const code = async (flow: Flow, name: string) => [
    await flow.call(name, child),
    await flow.nursery('all', (nursery) => nursery.start(name, child)),
    await flow.receive('ok'),
  ]
  const { act, run, deploy } = await oldRun(code, [child])
  await eventually('it waits for the signal', async () => (await act(() => run.read())).waitingFor?.name === 'ok')
  await deploy({ renamed: { old: 'new', 'all/old': 'all/new' } })
  await act(() => run.signal('ok', 1))
  expect(await act(() => until(run, 'done'))).toMatchObject({ result: ['work', { new: 'work' }, 1] })
  expect(done).toHaveLength(2)
})

test('an added step does not repeat the removed one that a drain has let finish', async () => {
  const { effect, done } = world()
  const held = gate()
  const code = async (flow: Flow, name: string) => {
    const results = []
    for (const at of range(3))
      results.push(
        await flow.step(name, async ({ id }) => {
          if (at === 1) await held.pass()
          return effect(`${name} ${at}`, id)
        }),
      )
    await flow.sleep('replay', 1)
    return results
  }
  const { act, run, deploy, log } = await oldRun(code, [], 30_000)
  await held.untilArrived()
  const deployed = deploy(REPLACED)
  held.open()
  await deployed
  expect(await act(() => run.result())).toEqual(['declared', 'declared', 'new 2'])
  expect(done).toEqual(['old 0', 'old 1', 'new 2'])
  expect(log.join('\n')).toContain("renamed: { 'old': 'new' }")
})

test.each(['interrupted', 'failing'])('an added step waits for an operator if the removed one was %s', async (how) => {
  const { effect, done } = world('old')
  const held = gate()
  const { act, run, deploy } = await oldRun((flow, name) =>
    flow.step(
      name,
      async ({ id }) => (name === 'old' && how === 'interrupted' ? await held.pass() : effect(name, id)),
      { delayMs: () => DAY },
    ),
  )
  await (how === 'failing' ? act(() => until(run, 'waiting')) : held.untilArrived())
  await deploy(REPLACED)
  expect((await act(() => until(run, 'stuck'))).problem).toContain("renamed: { 'old': 'new' }")
  expect(done).toEqual([])
  await act(() => run.retry())
  expect(await act(() => run.result())).toBe('new')
})

test.each<[string, (flow: Flow) => Promise<unknown>]>([
  ['signal', (flow) => flow.receive('old')],
  ['sleep', (flow) => flow.sleep('old', DAY)],
])('a run whose %s was removed goes on, and runs the step in its place', async (_, wait) => {
  const { act, run, deploy } = await oldRun((flow, name) =>
    name === 'old' ? wait(flow) : flow.step(name, () => 'ran'),
  )
  await act(() => until(run, 'waiting'))
  await deploy(REPLACED)
  expect(await act(() => until(run, 'done'))).toMatchObject({ result: 'ran' })
})

test.each([
  { renamed: { a: 'b', b: 'a' } },
  { renamed: { a: 'b' }, removed: ['a'] },
  { renamed: { a: 1 } },
  { renamed: ['a', 'b'] },
])('the changes %j are refused', (changes) => {
  expect(() => declare('order', () => {}, { changes: changes as never })).toThrow(/renamed/)
})
