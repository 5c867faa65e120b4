// The type check runs this file too. Each @ts-expect-error is a mistake that it must find.
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { type Flow, workflow } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { DAY, declare, gate, range, runAndReplay, serve, until } from './support.ts'

const meta = () => ({ url: import.meta.url })
const keysOf = async (found: AsyncIterable<{ key: string }>) => (await Array.fromAsync(found)).map(({ key }) => key)
const write = (flow: Flow, round: number) => flow.step('write', () => `draft ${round}`)

const review = workflow(
  meta(),
  'review',
  async (flow, tenant: string, round: number) => {
    const draft = await write(flow, round)
    flow.show({ phase: 'approval', draft })
    const { name, value } = await flow.receive(['approve', 'reject'], { timeoutMs: DAY })
    if (name === 'reject') return flow.restart(tenant, round + value.length)
    flow.show({ phase: 'rating' })
    const stars = await flow.receive('rate')
    expectTypeOf(stars).toEqualTypeOf<number>()
    // @ts-expect-error -- no such signal
    if (stars === 0) await flow.receive('rat')
    return { draft, stars }
  },
  {
    signals: { approve: z.void(), reject: z.string(), rate: z.string().transform((text) => text.length) },
    fields: ({ args: [tenant], shown }) => ({ tenant, phase: shown?.phase ?? null }),
    indexes: [['tenant', 'phase']],
    limits: { by: (tenant) => tenant.toLowerCase(), atOnce: 2 },
  },
)

test('a run shows its state, and is found by that and by its arguments', async () => {
  const { act } = await serve([review])
  await act(async () => {
    for (const [key, tenant] of ['acme', 'acme', 'bolt'].entries()) await review.get(`${key}`).start(tenant, 1)
    const run = review.get('0')
    await run.signal('reject', 'no')
    for await (const { shown } of run.watch()) if (shown?.draft === 'draft 3') break
    await run.signal('approve')
    await run.signal('rate', '****')
    expect([await run.result(), (await run.read()).shown]).toEqual([
      { draft: 'draft 3', stars: 4 },
      { phase: 'rating' },
    ])
    expect(await keysOf(review.list({ where: { tenant: 'acme', phase: 'approval' } }))).toEqual(['1'])
    // @ts-expect-error -- no such field
    await expect(review.count({ where: { tennant: 'acme' } })).rejects.toThrow(/tenant/)
  })
})

test('a signal that the workflow does not list is refused, and a wait for one makes the run stuck', async () => {
  const { act } = await serve([review])
  const run = review.get('1')
  await act(async () => {
    // @ts-expect-error -- no such signal
    await expect(run.signal('aproval')).rejects.toThrow(/no signal 'aproval'.*approve, reject/)
    // @ts-expect-error -- it takes a string
    await expect(run.signal('reject', 5)).rejects.toThrow(/argument 2.*string/)
    // @ts-expect-error -- it needs a value
    await expect(run.signal('reject')).rejects.toThrow(/argument 2/)
    await Promise.all([run.signal('approve'), run.signal('rate', ''), run.start('acme', 1)])
    expect((await until(run, 'stuck')).problem).toMatch(/no signal 'rat'/)
  })
})

test('a value that is shown before or in a long step appears while it runs, and a replay does not take it back', async () => {
  const [first, second] = [gate(), gate()]
  const job = declare('job', async (flow) => {
    flow.show('before')
    await flow.step('long', async () => {
      await first.pass()
      flow.show('inside')
      await second.pass()
    })
    await flow.receive('go')
  })
  const { act, replicas, start } = await serve([job])
  const run = job.get('1')
  await act(() => run.start())
  for (const [held, shown] of [
    [first, 'before'],
    [second, 'inside'],
  ] as const) {
    await expect.poll(() => act(() => run.read())).toMatchObject({ shown })
    held.open()
  }
  await act(() => until(run, 'waiting'))
  await replicas[0]!.leave()
  await start('b')
  await act(() => run.signal('go'))
  expect((await act(() => until(run, 'done'))).shown).toBe('inside')
})

test('fields find runs that are older than they are or have large arguments, and a bad one breaks no query', async () => {
  const fn = (flow: Flow, _cart: { customer?: { name: string } }, _text = '') => flow.receive('go')
  const old = workflow(meta(), 'order', fn)
  const { act, replicas, mesh, log } = await serve([old])
  const cart = { customer: { name: 'Ada' } }
  await act(() => Promise.all([old.get('old').start(cart, 'x'.repeat(5_000)), old.get('odd').start({})]))
  await replicas[0]!.leave()
  const order = workflow(meta(), 'order', fn, {
    fields: ({ args: [{ customer }] }) => ({ name: customer!.name.toLowerCase() }),
  })
  await mesh.startActor('b', { modules: [order] })
  await act(async () => {
    await order.get('large').start(cart, 'x'.repeat(900_000))
    await expect(order.get('bad').start({})).rejects.toThrow(/reading 'name'/)
    for (const run of [order.get('old'), order.get('odd')]) await run.signal('go').then(() => run.result())
    expect(await keysOf(order.list({ where: { name: 'ada' } }))).toEqual(['large', 'old'])
  })
  expect(log).toContainEqual(expect.stringMatching(/order\/odd.*null.*correct 'fields'/))
})

test.each<[object, RegExp]>([
  [{ fields: () => ({ status: 1 }) }, /'status' already/],
  [{ fields: () => {} }, /must return an object/],
  [{ signals: { approve: true } }, /signals\.approve must be a Standard Schema/],
])('the options %o are refused', (options, cure) => {
  expect(() => declare('job', () => {}, options)).toThrow(cure)
})

test('flow.now() follows the operations, and a replay repeats it', async () => {
  const began = Date.now()
  const [first, replayed] = await runAndReplay(async (flow) => {
    const before = flow.now()
    await flow.sleep('nap', 30)
    await Promise.all(range(2).map(() => flow.step('s', () => {})))
    return [before, flow.now()] as const
  })
  expect(replayed).toEqual(first)
  expect([first![0] >= began, first![1] >= first![0] + 30, first![1] <= Date.now()]).toEqual([true, true, true])
})

test('several receives can share one date as their limit', async () => {
  using clock = fakeClock()
  const auction = declare('auction', async (flow) => {
    const began = flow.now()
    const receive = () => flow.receive(['bid', 'pass'], { until: new Date(began + 2 * DAY) })
    return [await receive(), await receive().catch(({ code }) => code), flow.now() - began]
  })
  const { act } = await serve([auction])
  const run = auction.get('1')
  await act(() => run.start())
  await clock.advance(DAY)
  expect((await act(() => run.read())).waitingFor).toMatchObject({ names: ['bid', 'pass'] })
  await act(() => run.signal('pass', 7))
  await clock.advance(DAY)
  expect(await act(() => run.result())).toEqual([{ name: 'pass', value: 7 }, 'DEADLINE_EXCEEDED', 2 * DAY])
})
