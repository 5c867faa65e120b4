import { expect, test } from 'vitest'
import { type Flow, type FlowNurseryOptions, sleep, waitForActor, type Workflow } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { refusalOf, startAndFail, world } from './retry-support.ts'
import { DAY, declare, gate, range, serve, until } from './support.ts'

function fanOut(flow: Flow, child: Workflow, count: number, options: FlowNurseryOptions = {}) {
  return flow.nursery(
    'pages',
    async (nursery) => {
      for (const at of range(count)) await nursery.start(`${at}`, child, at)
    },
    options,
  )
}

test.each([1, 4, Infinity])(
  'a fan-out of %d at once goes on after each fix, and imports no page twice',
  async (atOnce) => {
    const { step, broken, done, countKeys } = world('save 2', 'save 11', 'read 19')
    const page = declare('page', async (flow, at: number) => {
      await step(flow, 'read', `read ${at}`)
      return await step(flow, 'save', `save ${at}`)
    })
    const book = declare('book', (flow) => fanOut(flow, page, 20, atOnce === Infinity ? {} : { atOnce }))
    const shelf = declare('shelf', (flow) => flow.call('book', book))
    const { act } = await serve([shelf, book, page], { count: 2 })
    await act(async () => {
      const run = shelf.get('1')
      await run.start()
      for (const fault of broken) {
        await until(run, 'failed')
        expect(await refusalOf(book.get('1/shelf::book#1/book'))).toContain('topmost run, shelf "1"')
        broken.delete(fault)
        await run.retry()
      }
      expect(Object.values(await run.result())).toEqual(range(20).map((at) => `save ${at}`))
    })
    expect(done).toHaveLength(40)
    expect(done.filter((name) => countKeys(name) !== 1)).toEqual([])
  },
)

test('a child that has cleaned up begins again only with restartChildren, whether it failed or was cancelled', async () => {
  const { step, broken, done, countKeys } = world('ship 1')
  const parcel = declare('parcel', async (flow, at: number) => {
    await step(flow, 'book', `book ${at}`)
    try {
      await flow.receive('go')
      await step(flow, 'ship', `ship ${at}`)
    } catch (error) {
      await flow.shield(() => step(flow, 'unbook', `unbook ${at}`))
      throw error
    }
  })
  const order = declare('order', (flow) => fanOut(flow, parcel, 3))
  const { act } = await serve([order, parcel])
  await act(async () => {
    const run = order.get('1')
    const children = range(3).map((at) => parcel.get(`1/order::pages#1/${at}`))
    await run.start()
    for (const child of children) await until(child, 'waiting')
    await children[0]!.signal('go')
    await children[0]!.result()
    await children[1]!.signal('go')
    await until(run, 'failed')
    broken.clear()
    expect(await refusalOf(run)).toMatch(/'pages#1\/\d'.*'unbook#1'.*--restart-children/)
    await expect(run.retry({ restartChildren: true, ignoreCleanUp: true })).rejects.toThrow('either')
    await run.retry({ restartChildren: true })
    for (const child of children.slice(1)) {
      await until(child, 'waiting')
      await child.signal('go')
    }
    await run.result()
  })
  expect(range(3).map((at) => countKeys(`book ${at}`))).toEqual([1, 2, 2])
  expect(done.filter((name) => name.endsWith('2'))).toEqual(['book 2', 'unbook 2', 'book 2', 'ship 2'])
})

test('a grandchild that has cleaned up is refused, also beside a child that `from` goes into', async () => {
  const { step, broken, countKeys } = world('save')
  const page = declare('page', async (flow) => {
    await step(flow, 'read', flow.key)
    try {
      await step(flow, 'save')
    } finally {
      await flow.shield(() => step(flow, 'log'))
    }
  })
  const book = declare('book', async (flow) => {
    for (const outcome of Object.values(await fanOut(flow, page, 2, { settle: true })))
      if ('error' in (outcome as object)) throw (outcome as { error: unknown }).error
  })
  const shelf = declare('shelf', (flow) => flow.call('book', book))
  const { act } = await serve([shelf, book, page])
  const countReads = () => range(2).map((at) => countKeys(`1/shelf::book#1/book/book::pages#1/${at}`))
  await act(async () => {
    const run = shelf.get('1')
    await startAndFail(run)
    broken.clear()
    expect(await refusalOf(run)).toContain("'book#1/book/pages#1/")
    await run.retry({ from: 'book/book/pages/0/save' })
    expect(await until(run, 'failed')).toMatchObject({ error: { code: 'RETRY_REFUSED' } })
    expect(countReads()).toEqual([1, 1])
    await run.retry({ restartChildren: true })
    await run.result()
    expect(countReads()).toEqual([1, 2])
  })
})

test('retried children keep to atOnce, get the arguments of the fixed code, and follow a cancel', async () => {
  const held = gate()
  let url = 'bad'
  const page = declare('page', async (flow, given: string) => {
    if (given === 'bad') throw new Error('no such host')
    if (given === 'good') await flow.step('fetch', () => held.pass())
  })
  const book = declare('book', async (flow) => {
    const results = await flow.nursery(
      'pages',
      async (nursery) => {
        for (const at of range(6)) await nursery.start(`${at}`, page, at === 5 ? 'cached' : url)
      },
      { atOnce: 2, settle: true },
    )
    if (Object.values(results).some((result) => 'error' in result)) throw new Error('some have failed')
  })
  const { act } = await serve([book, page])
  await act(async () => {
    const run = book.get('1')
    await startAndFail(run)
    url = 'good'
    await run.retry()
    await held.untilArrived(2)
    await until(run, 'waiting')
    await run.cancel()
    await until(run, 'cancelled')
    expect(held.arrived).toBe(2)
    held.open()
    await run.retry()
    await until(run, 'done')
    expect(held.arrived).toBe(7)
  })
})

test.each(['bug', 'note', 'page 3'])(
  'a block that takes results as they come goes on after a fault in %s',
  async (fault) => {
    const { step, bug, broken, done } = world(fault)
    const page = declare('page', async (flow, at: number) => {
      await flow.sleep('a while', at * 20)
      return await step(flow, 'page', `page ${at}`)
    })
    const book = declare('book', async (flow) => {
      const seen: unknown[] = []
      await flow.nursery('pages', async (nursery) => {
        for (const at of range(5)) await nursery.start(`${at}`, page, at)
        for (let next = await nursery.next(); next !== undefined; next = await nursery.next()) {
          if (seen.push(next.value) !== 2) continue
          bug()
          await step(flow, 'note')
        }
      })
      return seen
    })
    const { act } = await serve([book, page])
    await act(async () => {
      await startAndFail(book.get('1'))
      broken.clear()
      await book.get('1').retry()
      expect(new Set(await book.get('1').result())).toEqual(new Set(range(5).map((at) => `page ${at}`)))
    })
    expect(done).toHaveLength(6)
  },
)

test('a nursery that has timed out gets its time anew', async () => {
  let timeoutMs = 50
  const page = declare('page', (flow) => flow.receive('go'))
  const book = declare('book', (flow) => fanOut(flow, page, 1, { timeoutMs }))
  const { act } = await serve([book, page])
  await act(async () => {
    await startAndFail(book.get('1'))
    timeoutMs = DAY
    await book.get('1').retry()
    await eventually('the child takes a signal', () => page.get('1/book::pages#1/0').signal('go', 7))
    expect(await book.get('1').result()).toEqual({ 0: 7 })
  })
})

test.each([
  ['a child', 'page 1', { ignoreCleanUp: true }, ['page 1', 'page 2', 'unlock']],
  ['the block', 'bug', { from: 'pages' }, ['page 0', 'page 1', 'page 2', 'unlock']],
])('a parent that has cleaned up after a failure of %s goes on only if told how', async (_, fault, options, again) => {
  const { step, bug, broken, done } = world(fault)
  const page = declare('page', (flow, at: number) => step(flow, 'page', `page ${at}`))
  const unlock = declare('unlock', (flow) => step(flow, 'unlock'))
  const book = declare('book', async (flow) => {
    try {
      await flow.nursery(
        'pages',
        async (nursery) => {
          for (const at of range(3)) await nursery.start(`${at}`, page, at)
          bug()
        },
        { atOnce: 1 },
      )
    } finally {
      await flow.shield(() => flow.call('unlock', unlock))
    }
  })
  const { act } = await serve([book, page, unlock])
  await act(async () => {
    await startAndFail(book.get('1'))
    broken.clear()
    done.length = 0
    expect(await refusalOf(book.get('1'))).toContain("'unlock#1'")
    await book.get('1').retry(options)
    await until(book.get('1'), 'done')
  })
  expect(done).toEqual(again)
})

test('a child with a bad stored result says so, and `from` repeats only its step, or all of that child', async () => {
  const { effect, done, countKeys } = world()
  let text = '{'
  const page = declare('page', async (flow, at: number) => {
    await flow.step('open', ({ id }) => effect('open', id))
    const read = await flow.step('read', ({ id }) => effect(`read ${at}`, id) && (at === 1 ? text : '0'))
    return JSON.parse(read) as number
  })
  const book = declare('book', (flow) => fanOut(flow, page, 2, { atOnce: 1 }))
  const { act } = await serve([book, page])
  await act(async () => {
    const run = book.get('1')
    await startAndFail(run)
    await run.retry()
    expect(await until(run, 'failed')).toMatchObject({
      error: { code: 'RETRY_REFUSED', cause: { name: 'SyntaxError' } },
    })
    for (text of ['1', '2', '3']) {
      await run.retry({ from: text === '3' ? 'pages/1' : 'pages/1/read' })
      expect(await run.result()).toEqual({ 0: 0, 1: Number(text) })
    }
  })
  expect([done.length, countKeys('read 1')]).toEqual([8, 4])
})

test('cancels and retries in quick succession lose no child, and repeat no finished step', async () => {
  const { step, done } = world()
  const held = gate()
  const page = declare('page', async (flow, at: number) => {
    await step(flow, 'read', `read ${at}`)
    await flow.step('hold', () => held.pass())
    return at
  })
  const book = declare('book', (flow) => fanOut(flow, page, 12))
  const { act } = await serve([book, page], { count: 3 })
  await act(async () => {
    const run = book.get('1')
    await run.start()
    for (const ms of range(12)) {
      await sleep(ms)
      await run.cancel()
      await expect(run.result()).rejects.toMatchObject({ code: 'CANCELLED' })
      await run.retry()
    }
    held.open()
    expect(Object.values(await run.result())).toEqual(range(12))
  })
  expect(done).toHaveLength(12)
})

test('a run that was killed with its children goes on, also if a replica dies during the retry', async () => {
  const { step, effect, done, countKeys } = world()
  const held = gate()
  const page = declare('page', async (flow, at: number) => {
    await step(flow, 'read', `read ${at}`)
    if (at > 0) await flow.step('hold', ({ id }) => effect(`hold ${at}`, id) && held.pass())
    return at
  })
  const book = declare('book', (flow) => fanOut(flow, page, 9))
  const { act, replicas } = await serve([book, page], { count: 2 })
  await act(async () => {
    const run = book.get('1')
    await run.start()
    await held.untilArrived(8)
    await (await waitForActor('a')).call('greenroom#runRepair', 'kill', 'book', '1')
    await eventually('the kill has reached the children', () => run.retry())
    await replicas[0]!.die()
    held.open()
    expect(Object.values(await run.result())).toEqual(range(9))
  })
  expect(done.filter((name) => name.startsWith('read'))).toHaveLength(9)
  expect(done.filter((name) => countKeys(name) !== 1)).toEqual([])
})
