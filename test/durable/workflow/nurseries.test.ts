import { expect, test } from 'vitest'
import { Cancelled, DeadlineExceeded, type Flow, InvalidArgument, sleep, type Workflow } from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { DAY, declare, gate, hang, range, serve, until } from './support.ts'

/** A child that does what its argument says, and notes its clean-up. */
function declareChild(events: string[] = []) {
  return declare('child', async (flow, name: string, how: 'return' | 'fail' | 'hang' | 'sleep' | 'fail late') => {
    try {
      await flow.step('begin', () => void events.push(`begin ${name}`))
      if (how === 'fail') throw new RangeError(`${name} ${String(await flow.receive('fail'))}`)
      if (how === 'sleep') await flow.sleep('long', DAY)
      if (how === 'hang' || how === 'fail late') await flow.step('hang', () => hang())
      return name.toUpperCase()
    } finally {
      await flow.shield(() =>
        flow.step('clean', async () => {
          await sleep(0)
          events.push(`clean ${name}`)
        }),
      )
      // oxlint-disable-next-line no-unsafe-finally -- a failing clean-up is the subject
      if (how === 'fail late') throw new TypeError(name)
    }
  })
}

test("a nursery returns its children's results by name, and keeps to atOnce", async () => {
  const running = { now: 0, most: 0 }
  const child = declare('child', (flow, i: number) =>
    flow.step('work', async () => {
      running.most = Math.max(running.most, ++running.now)
      await sleep(2)
      running.now--
      return i * i
    }),
  )
  const names = [...range(20).map((i) => `p/${i}#`), '__proto__']
  const parent = declare('parent', (flow) =>
    flow.nursery('all', (nursery) => Promise.all(names.map((name, i) => nursery.start(name, child, i))), { atOnce: 3 }),
  )
  const { act } = await serve([parent, child], { count: 2 })
  await act(() => parent.get('1').start())
  expect(Object.entries(await act(() => parent.get('1').result()))).toEqual(names.map((name, i) => [name, i * i]))
  expect(running.most).toBeLessThanOrEqual(3)
})

test("one child's failure cancels its siblings and the block's own step, and is thrown after their clean-up", async () => {
  const events: string[] = []
  const child = declareChild(events)
  const parent = declare('parent', async (flow) => {
    try {
      await flow.nursery('all', async (nursery) => {
        for (const how of ['hang', 'sleep', 'fail'] as const) await nursery.start(how, child, how, how)
        await flow.step('own', () => hang())
      })
    } finally {
      await flow.step('after', () => void events.push('after'))
    }
  })
  const { act } = await serve([parent, child], { count: 2 })
  await act(() => parent.get('1').start())
  await eventually('all have begun', () => events.length === 3)
  await act(() => child.get('1/parent::all#1/fail').signal('fail', 'now'))
  expect(await failureOf(act(() => parent.get('1').result()))).toEqual(new RangeError('fail now'))
  expect(events.slice(3, 6).toSorted()).toEqual(['clean fail', 'clean hang', 'clean sleep'])
  expect(events.slice(6)).toEqual(['after'])
})

test("the block's failure cancels the children, and one in their clean-up is reported too", async () => {
  const events: string[] = []
  const child = declareChild(events)
  const parent = declare('parent', (flow) =>
    flow.nursery('all', async (nursery) => {
      await nursery.start('a', child, 'a', 'fail late')
      await flow.receive('go')
      throw new SyntaxError('block')
    }),
  )
  const { act } = await serve([parent, child])
  await act(() => parent.get('1').start())
  await eventually('it has begun', () => events.length === 1)
  await act(() => parent.get('1').signal('go'))
  const error = (await failureOf(act(() => parent.get('1').result()))) as AggregateError
  expect(error).toBeInstanceOf(AggregateError)
  expect(error.errors).toEqual([new SyntaxError('block'), new TypeError('a')])
})

test('clean-up runs from the leaves upwards, and a run ends only after its children', async () => {
  const cleaned: string[] = []
  const leaves = gate()
  const node: Workflow<[string], void> = declare('node', async (flow: Flow, path: string) => {
    try {
      if (path.length === 3) await flow.step('leaf', () => leaves.pass())
      await flow.nursery('below', async (nursery) => {
        for (const name of 'ab') await nursery.start(name, node, path + name)
      })
    } finally {
      await flow.shield(() => flow.step('clean', () => void cleaned.push(path)))
    }
  })
  const { act } = await serve([node], { count: 3 })
  await act(() => node.get('root').start(''))
  await leaves.untilArrived(8)
  await act(() => node.get('root').cancel())
  expect(await failureOf(act(() => node.get('root').result()))).toBeInstanceOf(Cancelled)
  expect(await act(() => node.count({ where: { status: 'cancelled' } }))).toBe(15)
  expect(new Set(cleaned).size).toBe(15)
  for (const path of cleaned.slice(0, -1))
    expect(cleaned.indexOf(path)).toBeLessThan(cleaned.indexOf(path.slice(0, -1)))
})

test('a race returns the winner after the losers have cleaned up', async () => {
  const events: string[] = []
  const child = declareChild(events)
  const parent = declare('parent', async (flow) => {
    const race = async (nursery: Parameters<Parameters<Flow['nursery']>[1]>[0]) => {
      await nursery.start('slow', child, 'slow', 'hang')
      await flow.receive('go')
      await nursery.start('quick', child, 'quick', 'return')
      await flow.sleep('for ever', DAY)
    }
    return [await flow.nursery('race', race, { first: true }), await flow.step('look', () => events.at(-1))]
  })
  const { act } = await serve([parent, child])
  await act(() => parent.get('1').start())
  await eventually('it has begun', () => events.length === 1)
  await act(() => parent.get('1').signal('go'))
  expect(await act(() => parent.get('1').result())).toEqual([{ quick: 'QUICK' }, 'clean slow'])
})

test('a timeout cancels the children and throws DeadlineExceeded, but a shield keeps its own children', async () => {
  using clock = fakeClock()
  const child = declareChild()
  const parent = declare('parent', async (flow) => {
    let shielded: unknown
    const body = async (nursery: Parameters<Parameters<Flow['nursery']>[1]>[0]) => {
      await nursery.start('a', child, 'a', 'sleep')
      shielded = await flow.shield(() => flow.nursery('safe', (safe) => safe.start('b', child, 'b', 'sleep')))
    }
    const error = await flow.nursery('all', body, { timeoutMs: 5_000 }).catch((thrown: unknown) => thrown)
    return [error instanceof DeadlineExceeded && error.ms, shielded]
  })
  const { act } = await serve([parent, child])
  await act(() => parent.get('1').start())
  await clock.advance(5_000)
  await act(() => until(child.get('1/parent::all#1/a'), 'cancelled'))
  await clock.advance(DAY)
  expect(await act(() => parent.get('1').result())).toEqual([5_000, { b: 'B' }])
})

test('a child that is cancelled by itself fails its nursery', async () => {
  const child = declareChild()
  const parent = declare('parent', (flow) => flow.nursery('all', (nursery) => nursery.start('a', child, 'a', 'sleep')))
  const { act } = await serve([parent, child])
  await act(async () => {
    await parent.get('1').start()
    await until(child.get('1/parent::all#1/a'), 'waiting')
    await child.get('1/parent::all#1/a').cancel()
    expect(await until(parent.get('1'), 'failed')).toMatchObject({ error: { code: 'CHILD_CANCELLED' } })
  })
})

test('trees of two workflows, and of two runs of one key, do not collide', async () => {
  using clock = fakeClock()
  const child = declare('child', (_flow, text: string) => text)
  const body = (flow: Flow, text: string) => flow.nursery('n', (nursery) => nursery.start('c', child, text))
  const [one, two] = [declare('one', body, { keepMs: 1_000 }), declare('two', body)]
  const { act } = await serve([one, two, child])
  const resultOf = (of: typeof one, text: string) =>
    act(async () => {
      await of.get('k').start(text)
      return await of.get('k').result()
    })
  expect([await resultOf(one, 'a'), await resultOf(two, 'b')]).toEqual([{ c: 'a' }, { c: 'b' }])
  await clock.advance(1_000)
  expect(await resultOf(one, 'c')).toEqual({ c: 'c' })
  expect(await failureOf(act(() => child.get('k/one::n#1/d').start('x')))).toMatchObject({
    cause: { code: 'INVALID_ARGUMENT' },
  })
})

test('a start that fails is not lost without an await', async () => {
  const child = declareChild()
  const parent = declare('parent', (flow) =>
    flow.nursery('all', (nursery) => range(2).forEach(() => void nursery.start('same', child, 'a', 'sleep'))),
  )
  const { act } = await serve([parent, child])
  await act(() => parent.get('1').start())
  expect(await failureOf(act(() => parent.get('1').result()))).toBeInstanceOf(InvalidArgument)
  expect(await act(() => child.count({ where: { status: 'cancelled' } }))).toBe(1)
})

test('children wait for an actor that serves their workflow, and the log says so', async () => {
  const child = declareChild()
  const parent = declare('parent', (flow) => flow.nursery('all', (nursery) => nursery.start('a', child, 'a', 'return')))
  const { act, mesh, log } = await serve([parent])
  await act(async () => {
    await parent.get('1').start()
    return await until(parent.get('1'), 'waiting')
  })
  expect(log.join('\n')).toContain("serves the workflow 'child'")
  await mesh.startActor('other', { modules: [child] })
  expect(await act(() => parent.get('1').result())).toEqual({ a: 'A' })
})
