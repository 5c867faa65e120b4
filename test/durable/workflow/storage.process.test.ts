import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { entity, type Flow, groupMembers, type Self, type Workflow } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { fromBytes } from '../../../durable/store/format.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { faults } from '../faulty-store.ts'
import { newFile, opened } from '../store/support.ts'
import { DAY, declare, gate, hang, range, serve, until } from './support.ts'

const FAULTY = new URL('../faulty-store.ts', import.meta.url).href

/** The rows and timers of workflows in a store, as text. */
async function contentOf(url: string): Promise<string[]> {
  const entries = (await Array.fromAsync((await opened(url)).dump())).flat()
  return entries.flatMap((entry) =>
    entry.type === 'receipt' || entry.path.startsWith('greenroom/')
      ? []
      : `${entry.path} ${fromBytes(entry.type === 'entity' ? entry.state : entry.body)}`,
  )
}

function declareTree(wait = hang, options = {}) {
  const padded = (flow: Flow, secret: string) => flow.step('big', () => secret.repeat(500))
  const leaf = declare(
    'leaf',
    async (flow, secret: string, isLong: boolean) => {
      await padded(flow, secret)
      if (isLong) await flow.step('hang', () => wait())
    },
    { ...options, limits: { atOnce: 2 } },
  )
  const above = (name: string, child: Workflow<[string, boolean]>) =>
    declare(
      name,
      async (flow, secret: string, isLong: boolean) => {
        await padded(flow, secret)
        await flow.nursery('n', (nursery) =>
          Promise.all(range(2).map((i) => nursery.start(`${i}`, child, secret, isLong))),
        )
      },
      options,
    )
  const middle = above('middle', leaf)
  return { leaf, middle, top: above('top', middle) }
}

test('erase removes open and finished runs with all their descendants, stops their steps, and leaves others', async () => {
  const url = `sqlite:${newFile()}`
  let hanging = 0
  const { leaf, middle, top } = declareTree(() => {
    hanging++
    return hang(() => hanging--)
  })
  const { act } = await serve([leaf, middle, top], { store: url, count: 2 })
  await act(async () => {
    for (const [key, secret] of [
      ['acme/1', 'secret'],
      ['other', 'public'],
    ] as const) {
      await top.get(key).start(secret, false)
      await top.get(key).result()
    }
    await top.get('acme/2').start('secret', true)
    await eventually('two leaves hang, and two wait', async () => {
      const states = await Array.fromAsync(leaf.list({ prefix: 'acme/2' }))
      return states.length === 4 && hanging === 2
    })
    expect(await top.erase({ prefix: 'acme/' })).toMatchObject({ entities: 14 })
    expect([await top.count(), await middle.count(), await leaf.count()]).toEqual([1, 2, 4])
    await leaf.get('next').start('public', false)
    await leaf.get('next').result()
  })
  await eventually('the steps have stopped', () => hanging === 0)
  expect((await contentOf(url)).filter((text) => text.includes('secret'))).toEqual([])
  // A queue forgets their keys a moment later.
  await eventually('no key is left', async () => !(await contentOf(url)).join().includes('acme'))
})

test.each([{ key: 'acme/1' }, { prefix: 'acme/' }, { all: true }])(
  'erase(%o) finds the descendants and the waiting starts under an expired run, and no others',
  async (selection) => {
    using clock = fakeClock()
    const url = `sqlite:${newFile()}`
    const leaf = declare('leaf', (flow, text: string) => flow.step('echo', () => text))
    const unserved = declare('unserved', (_flow, text: string) => text)
    // The child's name looks like a level of 'top'.
    const above = (name: string, child: Workflow<[string]>) =>
      declare(name, (flow, text: string) => flow.nursery('n', (n) => n.start('top::x', child, text)), { keepMs: DAY })
    const middle = above('middle', leaf)
    const [top, other] = [above('top', middle), above('other', middle)]
    const { act } = await serve([leaf, middle, top, other], { store: url })
    const runs = [top.get('acme/1'), other.get('acme/1'), top.get('acme')]
    await act(() => Promise.all(runs.map((run, at) => run.start(at === 0 ? 'secret' : 'public'))))
    await act(() => Promise.all(runs.map((run) => run.result())))
    await clock.advance(DAY)
    await act(() => eventually('the parents expire', async () => (await top.count()) + (await middle.count()) === 0))
    const path = `${unserved.get('').workflow}/acme/1/top::n#1/late`
    const send = {
      type: 'timer',
      path,
      name: 'send:1',
      id: '1',
      due: 1,
      attempts: 0,
      error: '',
      body: Buffer.from('secret'),
    }
    await (await opened(url)).restore(Readable.from([[send]]))

    const entities = 'all' in selection ? 2 : 1
    expect(await act(() => top.erase(selection))).toMatchObject({ entities })
    expect((await contentOf(url)).filter((text) => text.includes('secret'))).toEqual([])
    expect(await act(() => leaf.count())).toBe(3 - entities)
  },
)

test('erasing a child fails its parent, which does not wait for ever', async () => {
  const { leaf, middle } = declareTree()
  const { act } = await serve([leaf, middle])
  await act(async () => {
    await middle.get('1').start('x', true)
    await until(leaf.get('1/middle::n#1/0'), 'running')
    await leaf.erase({ key: '1/middle::n#1/0' })
    expect(await failureOf(middle.get('1').result())).toMatchObject({ code: 'CHILD_CANCELLED' })
  })
})

test('nothing of a tree, its journals or its tenants is left after keepMs', async () => {
  const url = `sqlite:${newFile()}`
  const { leaf, middle, top } = declareTree(undefined, { keepMs: DAY })
  const { act } = await serve([leaf, middle, top], { store: url })
  await act(async () => {
    await top.get('1').start('x', false)
    return await top.get('1').result()
  })
  expect((await contentOf(url)).length).toBeGreaterThan(7)
  using clock = fakeClock()
  const isAllGone = async () => {
    await clock.advance(DAY)
    return (await contentOf(url)).every((entry) => entry.includes('.window') && !entry.includes('top::'))
  }
  // A tenant's row is deleted 10 s of real time after its last grant.
  await eventually('all is gone', isAllGone, 15_000)
})

test.each(['refuses', 'loses its answers'])('while the store %s, no step runs again and no catch runs', async (how) => {
  const held = gate()
  const events: string[] = []
  const job = declare('job', async (flow) => {
    try {
      await flow.step('first', async () => {
        await held.pass()
        return events.push('first')
      })
      await flow.step('second', () => events.push('second'))
    } catch {
      events.push('catch')
    }
  })
  const { act } = await serve([job], { store: FAULTY })
  await act(() => job.get('1').start())
  await held.untilArrived()
  {
    let failures = 0
    using _ = faults(async (commit) => {
      if (how !== 'refuses') await commit()
      failures++
      throw new Error('the disk is full')
    })
    held.open()
    await eventually('two commits have failed', () => failures >= 2)
  }
  await act(() => job.get('1').result())
  expect(events).toEqual(['first', 'second'])
})

test('a workflow does not touch the state of an entity that had its name, and says so', async () => {
  const url = `sqlite:${newFile()}`
  const put = (self: Self<string>): void => {
    self.state = 'kept'
  }
  const orders = entity({ url: declare('order', () => {}).url }, 'order', { put }, { initial: () => '' })
  const { act, replicas, start } = await serve([orders], { store: url })
  await act(() => orders.get('1').run(put))
  await replicas[0]!.leave()
  const order = declare('order', () => {})
  await start('b')
  expect(((await failureOf(act(() => order.get('1').start()))) as Error).message).toContain('another name')
  expect(await contentOf(url)).toEqual([expect.stringContaining('kept')])
})

test('one actor serves 100 kinds and workflows', async () => {
  const read = (self: Self<number>) => self.state
  const name = (i: number) => `a.rather.long.name.for.the.kind.with.the.number.${i}`
  const kinds = range(80).map((i) => entity({ url: import.meta.url }, name(i), { read }, { initial: () => i }))
  const workflows = range(20).map((i) => declare(name(80 + i), (flow) => flow.step('s', () => 80 + i)))
  const { act, replicas } = await serve([...kinds, ...workflows])
  const results = await act(() =>
    Promise.all([
      ...kinds.map((kind) => kind.get('k').run(read)),
      ...workflows.map(async (one) => {
        await one.get('k').start()
        return await one.get('k').result()
      }),
    ]),
  )
  expect(results).toEqual(range(100))
  expect(await act(() => groupMembers(`entity:${name(99)}`))).toHaveLength(1)
  expect((await replicas[0]!.act(() => readVitals())).entities).toHaveLength(100)
})
