import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import {
  entity,
  invite,
  moveOnAfter,
  openNursery,
  type Self,
  StartsFailed,
  waitForActor,
  type WorkflowOptions,
} from '../../../index.ts'
import { issueGrant } from '../../../admin.ts'
import { StoreFailed } from '../../../store.ts'
import { checkWorkflows, openTestMesh } from '../../../testing/index.ts'
import { refusalOf } from '../../features/grants/support/members.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { faults } from '../faulty-store.ts'
import { DAY, declare, range, serve } from './support.ts'

const FAULTY_STORE = new URL('../faulty-store.ts', import.meta.url).href

const declareEcho = (options: WorkflowOptions = {}) => declare('job', (_flow, value: unknown) => value, options)
const numbered = (count: number) => range(count).map((at) => [`${at}`, at] as const)
const allNew = (count: number) => range(count).map(() => true)
const batchOf = (keys: string[]) => keys.map((key) => [[key, 'id', 0, Date.now() + 30_000, false, null, []], 1])

test('startMany says which starts were new, and the first of a key counts', async () => {
  const job = declareEcho()
  const { act, log } = await serve([job], { count: 2 })
  await act(async () => {
    await job.get('1').start('earlier')
    expect(await job.startMany([...numbered(3), ['0', 'again']])).toEqual([true, false, true, false])
    expect(await Promise.all(range(3).map((at) => job.get(`${at}`).result()))).toEqual([0, 'earlier', 2])
    expect(await job.startMany(new Map(numbered(4)))).toEqual([false, false, false, true])
    expect(await job.startMany([])).toEqual([])
  })
  expect(log).toEqual([])
})

test('startMany takes a delay, and with replace the last start of a key counts', async () => {
  const job = declareEcho()
  const { act } = await serve([job])
  await act(async () => {
    const delayed = job.with({ delayMs: DAY })
    await delayed.startMany(numbered(2))
    expect(await job.count({ where: { status: 'waiting' } })).toBe(2)
    const replacing = delayed.with({ replace: true }).with({ delayMs: 1 })
    expect(await replacing.startMany([...numbered(2), ['0', 'last']])).toEqual(allNew(3))
    expect(await job.get('0').result()).toBe('last')
  })
})

test('the list and its arguments are copied at the call, and a schema transforms them once', async () => {
  const job = declareEcho({ args: [z.object({ count: z.number() }).transform(async ({ count }) => count + 1)] })
  const { act } = await serve([job])
  await act(async () => {
    const value = { count: 1 }
    const list: [string, unknown][] = [['a', value]]
    const starting = job.startMany(list)
    value.count = 5
    list.pop()
    expect(await starting).toEqual([true])
    expect(await job.get('a').result()).toBe(2)
  })
})

test('an invalid list starts nothing, and the error names the entry', async () => {
  const job = declareEcho({
    args: [z.number().or(z.string())],
    limits: { atOnce: 1, by: (value) => (value === 'odd' ? null! : '') },
  })
  const { act } = await serve([job])
  const entries = [
    'key',
    undefined,
    [7, 1],
    ['a/b::c', 1],
    ['a', () => {}],
    ['a', true],
    ['a', 'odd'],
    ['a', 'x'.repeat(2e6)],
  ]
  await act(async () => {
    for (const entry of entries)
      await expect(job.startMany([...numbered(1_001), entry as never])).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        index: 1_001,
      })
    await expect(job.startMany('ab' as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    // @ts-expect-error options go into with()
    await expect(job.startMany(numbered(1), { delayMs: 1 })).rejects.toThrow('with(')
    expect(() => job.with({ delay: 1 } as never)).toThrow('delayMs')
    expect(await job.count()).toBe(0)
  })
})

test('a failure says which runs were started, and a repeat starts the rest', async () => {
  const job = declareEcho()
  const { act } = await serve([job], { store: FAULTY_STORE })
  const delayed = job.with({ delayMs: DAY })
  // These fill several batches.
  const list = range(12).map((at) => [`${at}`, 'x'.repeat(900_000)] as const)
  let stored = 0
  using full = faults(async (commit) => {
    if (stored >= 5) throw new StoreFailed('the disk is full')
    const paths = await commit()
    stored += paths.length
    return paths
  })
  const error = (await failureOf(act(() => delayed.startMany(list)))) as StartsFailed
  full[Symbol.dispose]()
  expect(error).toBeInstanceOf(StartsFailed)
  expect(error).toMatchObject({ index: 5, cause: { code: 'STORE_FAILED' } })
  expect(error.started).toEqual(range(12).map((at) => at < 5 || undefined))
  expect(await act(() => delayed.startMany(list))).toEqual(range(12).map((at) => at >= 5))
})

test("a start that only the replica refuses gives that replica's error, and the others of its batch go on", async () => {
  const older = declareEcho()
  const { act } = await serve([declareEcho({ args: [z.number()] })])
  const error = await failureOf(act(() => older.startMany([['a', 'text'], ...numbered(2)])))
  expect(error).toMatchObject({
    index: 0,
    started: [undefined, true, true],
    cause: { cause: { code: 'INVALID_ARGUMENT' } },
  })
})

test("starts still count as new when the store's answer is lost", async () => {
  const job = declareEcho()
  const { act } = await serve([job], { store: FAULTY_STORE })
  using losing = faults(async (commit) => {
    losing[Symbol.dispose]()
    await commit()
    throw new StoreFailed('the answer is lost', { isTransient: true })
  })
  expect(await act(() => job.startMany(numbered(20)))).toEqual(allNew(20))
})

test('a cancel ends startMany, and no further batch is sent', async () => {
  const job = declareEcho()
  const { act, log } = await serve([job], { store: FAULTY_STORE })
  await act(() =>
    openNursery(async (nursery) => {
      using _cancelling = faults(async (commit) => await commit().finally(() => nursery.cancel()))
      await job.with({ delayMs: DAY }).startMany(numbered(1_001))
      expect.unreachable()
    }),
  )
  expect(await act(() => job.get('1000').read())).toMatchObject({ status: 'new' })
  expect(log).toEqual([])
})

test('startMany waits for a replica, until its time limit', async () => {
  const job = declareEcho()
  const { act, start } = await serve([job], { count: 0 })
  await act(() => moveOnAfter(20, () => job.startMany(numbered(2))))
  const starting = act(() => job.startMany(numbered(2)))
  await start('a')
  expect(await starting).toEqual(allNew(2))
})

test("each attempt of a step gets the same results, under the test kit's faults", async () => {
  const job = declareEcho()
  const seen = new Set<string>()
  const fan = declare('fan', (flow) =>
    flow.step('start', async () => void seen.add(String(await job.startMany(numbered(2))))),
  )
  await checkWorkflows({ modules: [job, fan] }, async () => {
    await fan.startMany([['1']])
    await Promise.allSettled([fan.get('1').result()])
  })
  expect([...seen]).toEqual(['true,true'])
})

test("an entity's function may await startMany, and fails if it does not", async () => {
  const job = declareEcho()
  let dropped: unknown
  const awaits = (_self: Self<object>) => job.startMany(numbered(2))
  const forgets = (_self: Self<object>) =>
    void job.startMany(numbered(3)).catch((error: unknown) => {
      dropped = error
    })
  const fans = entity(import.meta, 'fans', { awaits, forgets }, { initial: () => ({}) })
  const { act } = await serve([job, fans])
  await expect(act(() => fans.get('1').run(forgets))).rejects.toMatchObject({ cause: { code: 'INVALID_ARGUMENT' } })
  await eventually('it has ended', () => dropped !== undefined)
  expect(await act(() => fans.get('1').run(awaits))).toEqual(allNew(2))
})

test.each(['member', 'guest'])('a %s needs the same rights as for single starts', async (role) => {
  const job = declareEcho()
  await using mesh = await openTestMesh({ mesh: 'shop', profile: 'lan', gateway: true, logLevel: 'silent' })
  const replica = await mesh.startActor('replica', { modules: [job], grants: role === 'member' ? 'required' : 'open' })
  const can = ['call job#start']
  const join = role === 'guest' ? { join: await mesh.act(() => invite('shop', { can })) } : {}
  const visitor = await mesh.startActor('visitor', join)
  if (role === 'member')
    await replica.act(async () => await issueGrant({ to: (await waitForActor('visitor')).id, can }))
  expect(await visitor.act(() => job.startMany(numbered(3)))).toEqual(allNew(3))
  const { cause } = (await failureOf(visitor.act(() => job.with({ replace: true }).startMany(numbered(4))))) as Error
  expect(await refusalOf(Promise.reject(cause))).toMatchObject({ right: 'call job#startWith' })
  expect(await replica.act(() => job.count())).toBe(3)
})

test("a user's starts each pass allow, and a replica takes no batch from a user, or one that is too long", async () => {
  const job = declareEcho({ allow: ({ key }) => key !== '1' })
  const { mesh, act, replicas } = await serve([job])
  const error = await failureOf(mesh.actAs('ada', () => job.startMany(numbered(3))))
  expect(error).toMatchObject({ started: [true, undefined, true], cause: { code: 'NOT_GRANTED' } })
  const send = (keys: string[]) => replicas[0]!.portal.call('job#start', batchOf(keys))
  const refused = { cause: { code: 'INVALID_ARGUMENT' } }
  await expect(mesh.actAs('ada', () => send(['1']))).rejects.toMatchObject(refused)
  await expect(act(() => send(range(1_001).map(String)))).rejects.toMatchObject(refused)
  expect(await act(() => send(['0', '1']))).toEqual([[false], [true]])
})

test("the entries have the types of the workflow's arguments", () => {
  const job = declare('job', (_flow, _to: string, _count?: number) => {})
  expectTypeOf(() => job.startMany(['a'].map((key) => [key, key]))).returns.resolves.toEqualTypeOf<boolean[]>()
  // @ts-expect-error a number is no string
  expectTypeOf(() => job.with({}).startMany([['a', 1]])).toBeFunction()
})
