// Code sees the AsyncLocalStorage of its own request, or that of the actor's start, and never another request's.
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import {
  currentActor,
  fanOut,
  mapConcurrent,
  merge,
  onDrain,
  openNursery,
  openPool,
  service,
  share,
  sleep,
  topic,
  waitForActor,
} from '../../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import {
  customer,
  CUSTOMERS,
  customers,
  enter,
  enterInStream,
  enterLazily,
  first,
  forEachCustomer,
  look,
  lookAtAbort,
  seenAtAbort,
} from './fixtures/customers.ts'

const ALL_START = ['start', 'start', 'start']
let mesh: TestMesh, web: TestActor

beforeEach(async () => {
  mesh = await openTestMesh({ logLevel: 'error' })
  web = await customer.run('start', () =>
    mesh.startActor('web', { modules: [customers], groups: ['shop'], drainMs: 1_000 }),
  )
})
afterEach(async () => await mesh[Symbol.asyncDispose]())

/** Yields the context of each read, and notes that of its clean-up. */
async function* looks(atEnd: unknown[] = []): AsyncGenerator<string | undefined> {
  try {
    for (;;) yield look()
  } finally {
    atEnd.push(look())
  }
}

/** Returns the contexts in which each customer's streaming argument was read and closed. */
async function sendLooks(send: (items: AsyncIterable<unknown>) => Promise<unknown>): Promise<unknown[][]> {
  return await forEachCustomer(async () => {
    const atEnd: unknown[] = []
    return [await send(looks(atEnd)), ...atEnd]
  })
}

describe.each(['itself', 'another actor'])('an actor that is called by %s', (who) => {
  const caller = () => (who === 'itself' ? web : mesh)

  test('begins each function in the context of its start', async () => {
    await caller().act(async () => {
      const portal = await waitForActor('web')
      expect(await forEachCustomer((name) => portal.run(enter, name))).toEqual(ALL_START)
      expect(await forEachCustomer((name) => portal.run(enterLazily, name))).toEqual(ALL_START)
      expect(await forEachCustomer((name) => first(portal.run(enterInStream, name)))).toEqual(ALL_START)
      expect(await forEachCustomer((name) => service('shop').run(enter, name))).toEqual(ALL_START)
    })
  })

  test("aborts a function's signal in no request's context", async () => {
    seenAtAbort.length = 0
    await caller().act(async () => {
      const portal = await waitForActor('web')
      await forEachCustomer(() => first(portal.run(lookAtAbort)))
    })
    expect(seenAtAbort).toHaveLength(CUSTOMERS.length)
    for (const name of CUSTOMERS) expect(seenAtAbort).not.toContain(name)
  })

  test("leaves a streaming argument in its caller's context", async () => {
    const seen = await caller().act(async () => {
      const portal = await waitForActor('web')
      return await sendLooks((items) => portal.run(first, items))
    })
    expect(seen).toEqual(CUSTOMERS.map((name) => [name, name]))
  })
})

test("a pool reads a queued task's streaming argument in the context of its submitter", async () => {
  const seen = await web.act(() =>
    openPool({ modules: [customers], size: 1 }, (pool) => sendLooks((items) => pool.run(first, items))),
  )
  expect(seen).toEqual(CUSTOMERS.map((name) => [name, name]))
})

test("share() runs its source in the context of the actor's start", async () => {
  const atEnd: unknown[] = []
  const shared = share(() => looks(atEnd))
  expect(await web.act(() => forEachCustomer(() => first(shared.subscribe())))).toEqual(ALL_START)
  expect(atEnd).toEqual(['start'])
})

test.each<[string, (source: AsyncIterable<unknown>) => AsyncIterableIterator<unknown>]>([
  ['fanOut', (source) => fanOut(source).subscribe()],
  ['merge', (source) => merge(source)],
  ['mapConcurrent', (source) => mapConcurrent(source, look, { concurrency: 1 })],
])('%s() works in the context of its creator, whoever reads it', async (_name, create) => {
  const seen: unknown[] = []
  const items = customer.run('creator', () => create(looks(seen)))
  for (const name of CUSTOMERS) seen.push((await customer.run(name, () => items.next())).value)
  await customer.run('ada', () => items.return!())
  expect(seen).toEqual(['creator', 'creator', 'creator', 'creator'])
})

test("a topic calls onLag in its subscriber's context", async () => {
  const seen = new Set<unknown>()
  await web.act(async () => {
    const news = topic<number>('news')
    await using subscription = await customer.run('ada', () =>
      news.subscribe({ buffer: 1, onLag: () => seen.add(look()) }),
    )
    const reading = customer.run('ada', () => subscription.next())
    await customer.run('bob', () => Promise.all([1, 2, 3].map(async (n) => await news.publish(n))))
    await reading
  })
  expect([...seen]).toEqual(['ada'])
})

test("a supervisor restarts a task in its own context, and not in its failed sibling's", async () => {
  const seen: unknown[] = []
  const work = async (name: string): Promise<void> => {
    seen.push(look())
    if (name === 'cy' && seen.length === CUSTOMERS.length) throw new Error('once')
    await sleep(3_600_000)
  }
  await web.act(() =>
    openNursery(
      async (nursery) => {
        await forEachCustomer((name) => nursery.start(() => work(name), { restart: 'permanent' }))
        await eventually('all have restarted', () => seen.length === 2 * CUSTOMERS.length)
        nursery.cancel()
      },
      { strategy: 'one-for-all' },
    ),
  )
  expect(seen).toEqual([...CUSTOMERS, ...CUSTOMERS])
})

test('onDrain and onExit handlers run in the context that added them, whoever stops the actor', async () => {
  const seen: unknown[] = []
  await web.act(() => {
    customer.run('ada', () => onDrain(() => seen.push(look())))
    customer.run('bob', () => currentActor().onExit(() => seen.push(look())))
  })
  await customer.run('cy', () => web.leave())
  expect(seen).toEqual(['ada', 'bob'])
})
