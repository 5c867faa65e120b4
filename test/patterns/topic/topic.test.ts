import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import {
  cancelScope,
  Cancelled,
  currentActor,
  moveOnAfter,
  openNursery,
  sleep,
  topic,
  waitForActor,
} from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { compute, computed, keepChild, listen, news, send, sendAtExit, take, tally } from './fixtures/news.ts'

let mesh: TestMesh
let a: TestActor
let b: TestActor
let expectNothingLeft: () => Promise<void>
beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  a = await mesh.startActor('a', { modules: [news] })
  b = await mesh.startActor('b', { modules: [news] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

const complete = (received: number) => ({ received, missed: 0, misplaced: 0 })
const figuresOf = async (actor: TestActor, name: string) =>
  (await actor.act(() => readVitals())).patterns?.find((figures) => figures.name === name)

test('messages that are not awaited are copied and stay in order, also at the first use', async () => {
  await using messages = await b.act(() => topic('first').subscribe())
  await a.act(async () => {
    const message = { n: 0 }
    const published = []
    for (; message.n < 3; message.n++) published.push(topic('first').publish(message))
    await published[0]
    await topic('first').publish(message)
  })
  expect(await take(messages, 4)).toEqual([{ n: 0 }, { n: 1 }, { n: 2 }, { n: 3 }])
})

test('roots, children and grandchildren all receive each other, in order per publisher', async () => {
  await a.act(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('child', { modules: [news] })
      child.run(keepChild, 'grandchild').catch(() => {})
      const all = [await waitForActor('a'), await waitForActor('b'), child, await waitForActor('grandchild')]
      for (const portal of all) await portal.run(listen, 'all', 20_000)
      await Promise.all(all.map((portal) => portal.run(send, 'all', 5_000, 50)))
      for (const portal of all) expect(await portal.run(tally)).toEqual(complete(20_000))
      nursery.cancel()
    }),
  )
})

test('a subscription gets what is published right after it, and nothing from before', async () => {
  for (let round = 0; round < 20; round++) {
    await a.act(() => topic('again').publish('early'))
    await a.act(() => topic('again').flush())
    await using messages = await b.act(() => topic('again').subscribe())
    await a.act(() => topic('again').publish(round))
    expect(await take(messages, 1)).toEqual([round])
  }
})

test('each subscriber gets its own copy of any value that a call can carry', async () => {
  const cyclic: Record<string, unknown> = {}
  cyclic['self'] = cyclic
  const values = [
    undefined,
    null,
    -0,
    5n,
    'é',
    'é',
    { a: { b: 1 } },
    { c: [{ a: 2 }] },
    cyclic,
    new Map([[1, new Date(5)]]),
    new RangeError('far'),
    Buffer.from('ab'),
    'x'.repeat(1_000_000),
  ]
  await using one = await b.act(() => topic('caf\u00e9').subscribe())
  await using other = await b.act(() => topic('caf\u00e9').subscribe())
  await a.act(() => Promise.all(values.map((value) => topic('cafe\u0301').publish(value))))
  const [first, second] = [await take(one, values.length), await take(other, values.length)]
  expect([first, second]).toEqual([values, values])
  expect(first[6]).not.toBe(second[6])
  ;(first[11] as Buffer).fill(0)
  expect(second[11]).toEqual(Buffer.from('ab'))
})

test('gossipsub carries messages between roots, and those that it loses are sent again', async () => {
  await using messages = await b.act(() => topic('lossy').subscribe())
  const { topicValidators } = await b.act(() => currentRuntime().network.gossip!)
  const validate = topicValidators.get('greenroom/topic/1/lossy')!
  let gossiped = 0
  topicValidators.set('greenroom/topic/1/lossy', (...args) =>
    ++gossiped % 2 === 0 ? ('ignore' as never) : validate(...args),
  )
  for (let n = 0; gossiped < 6; n++) {
    await a.act(() => topic('lossy').publish(n))
    expect(await take(messages, 1)).toEqual([n])
    // A busy topic would leave gossipsub.
    await sleep(35)
  }
})

test('a busy topic moves to a stream, and loses nothing when that breaks', async () => {
  const reader = await mesh.startActor('reader')
  await using messages = await reader.act(() => topic<[number, string]>('busy').subscribe())
  await a.act(async () => {
    const findStream = async () =>
      (await currentRuntime().network.reach(reader.id, [])).streams.find(
        ({ protocol }) => protocol === '/greenroom/topic/1',
      )
    let n = 0
    const exchange = async (sizes: number[], between?: () => void): Promise<void> => {
      const sent = sizes.map((size) => [n++, 'x'.repeat(size)])
      for (const message of sent) {
        await topic('busy').publish(message)
        await nextTurn()
        between?.()
      }
      expect(await take(messages, sent.length)).toEqual(sent)
    }
    while ((await findStream()) === undefined) await exchange(Array(40).fill(16_000))
    const stream = (await findStream())!
    const sizes = [1, 1, 1_020, 5_000, 1, 131_055, 1, 300_000, 1, 1]
    await exchange(sizes)
    await topic('busy').flush()
    await exchange(sizes, () => stream.abort(new Error('broken')))
  })
  await reader.leave()
})

test('a slow subscriber is told how many it missed, reads on, and does not affect others', async () => {
  const onLag = vi.fn()
  await using slow = await b.act(() => topic('slow').subscribe({ buffer: 3 }))
  await using tolerant = await b.act(() => topic('slow').subscribe({ buffer: 2, onLag }))
  await using fast = await b.act(() => topic('slow').subscribe())
  for (let n = 0; n < 10; n++) await a.act(() => topic('slow').publish(n))
  expect(await take(fast, 10)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  expect(await figuresOf(a, 'slow')).toMatchObject({ kind: 'topic', published: 10 })
  expect(await figuresOf(b, 'slow')).toMatchObject({ subscribers: 3, queued: 5, delivered: 10, lost: 15 })
  await expect(slow.next()).rejects.toMatchObject({ code: 'LAGGED', missed: 7 })
  expect(await take(slow, 3)).toEqual([7, 8, 9])
  expect(await take(tolerant, 2)).toEqual([8, 9])
  expect(onLag.mock.calls).toEqual([[8]])
})

test('a reader that computes does not set the pace of another in the same actor', async () => {
  const actor = await mesh.startActor('computer')
  await actor.act(async () => {
    await compute('shared', 25)
    await listen('shared', 500)
    await send('shared', 500)
    expect(await tally()).toEqual(complete(500))
    expect(computed()).toBeLessThan(20)
  })
  await actor.leave()
})

test('unread and unsent messages are limited in bytes', async () => {
  await a.act(async () => {
    await using messages = await topic('large').subscribe()
    const megabyte = Buffer.alloc(1_000_000)
    const outcomes = await Promise.allSettled(Array.from({ length: 69 }, () => topic('large').publish(megabyte)))
    expect(outcomes.slice(67)).toMatchObject([{ status: 'fulfilled' }, { reason: { limit: 'MAX_UNSENT_TOPIC_BYTES' } }])
    await topic('large').flush()
    await expect(messages.next()).rejects.toMatchObject({ missed: 1, message: expect.stringContaining('64 MiB') })
  })
})

test('a subscription that is not read again after Lagged closes itself', async () => {
  const messages = await a.act(() => topic('abandoned').subscribe({ buffer: 1 }))
  await a.act(() => send('abandoned', 2).then(() => topic('abandoned').flush()))
  using timers = vi.spyOn(globalThis, 'setTimeout')
  await expect(messages.next()).rejects.toMatchObject({ missed: 1 })
  timers.mock.calls.find(([, ms]) => ms === 60_000)![0]()
  expect(await figuresOf(a, 'abandoned')).toMatchObject({ subscribers: 0 })
  await expect(messages.next()).rejects.toThrow('subscribe again')
})

test('a cancelled read loses nothing, and a cancelled scope ends its subscription', async () => {
  await a.act(async () => {
    const { value: messages } = await cancelScope(async (scope) => {
      const subscription = await topic('scoped').subscribe()
      expect((await moveOnAfter(0, () => subscription.next())).cancelled).toBe(true)
      await topic('scoped').publish(1)
      expect(await take(subscription, 1)).toEqual([1])
      scope.cancel()
      return subscription
    })
    await expect(messages!.next()).rejects.toBeInstanceOf(Cancelled)
  })
  expect(await figuresOf(a, 'scoped')).toMatchObject({ subscribers: 0 })
})

test('a loop that only publishes lets timers run', async () => {
  const outcome = await a.act(() => moveOnAfter(10, () => send('endless', Infinity)))
  expect(outcome.cancelled).toBe(true)
})

test('an actor that ends sends its last messages, also those of its exit handlers', async () => {
  await using messages = await b.act(() => topic<unknown[]>('last').subscribe())
  const brief = await mesh.startActor('brief')
  await brief.act(async () => {
    currentActor().onExit(() => topic('last').publish(['bye']))
    await openNursery((nursery) => nursery.runInActor('one-shot', send, 'last', 2))
    await send('last', 2)
  })
  await brief.leave()
  expect((await take(messages, 5)).map(([from]) => from)).toEqual(['one-shot', 'one-shot', 'brief', 'brief', 'bye'])
})

test('a root that is stopping still sends the last messages of its children', async () => {
  await using messages = await b.act(() => topic('farewell').subscribe())
  const parent = await mesh.startActor('parent')
  const nursery = await holdNursery(parent)
  await parent.act(async () => (await nursery.startActor('child', { modules: [news] })).run(sendAtExit, 'farewell'))
  await parent.leave()
  await b.act(() => topic('farewell').publish('later'))
  expect(await take(messages, 1)).toEqual([['child', 0, '']])
})

test('publishing goes on when a subscriber dies', async () => {
  const doomed = await mesh.startActor('doomed')
  const messages = await doomed.act(() => topic('survive').subscribe())
  await b.portal.run(listen, 'survive', 2_000)
  const sent = a.portal.run(send, 'survive', 2_000, 1_000)
  await messages.next()
  await Promise.all([doomed.die(), sent])
  expect(await b.portal.run(tally)).toEqual(complete(2_000))
})

test('one actor subscribes to more topics than gossipsub carries', async () => {
  const topics = Array.from({ length: 300 }, (_, i) => topic(`many/${i}`))
  const subscriptions = await mesh.act(() => Promise.all(topics.map((one) => one.subscribe())))
  await a.act(() => Promise.all(topics.map((one) => one.publish(one.name))))
  for (const [i, messages] of subscriptions.entries()) expect(await take(messages, 1)).toEqual([`many/${i}`])
})

test('invalid names, messages and options are refused with the cause', async () => {
  for (const name of ['', 'x'.repeat(257), '\ud800', 7]) expect(() => topic(name as string)).toThrow('1 to 256 bytes')
  const bad = topic('bad')
  await expect(bad.publish(1)).rejects.toMatchObject({ code: 'NO_ACTOR' })
  await a.act(async () => {
    await expect(bad.publish({ run() {} })).rejects.toThrow('message.run')
    await expect(bad.publish(Buffer.alloc(2 ** 20))).rejects.toMatchObject({ limit: 'MAX_TOPIC_MESSAGE_BYTES' })
    await expect(bad.subscribe({ buffer: 0 })).rejects.toThrow('buffer')
    await expect(bad.subscribe({ onLag: 'wait' as never })).rejects.toThrow("'raise' or a function")
  })
})

test("a publisher's forged record is refused at the first root of its route", async () => {
  const { bytes, signature } = (await b.act(currentRuntime)).discovery.state.own!.signed
  const forged = { bytes, signature: signature.toReversed() }
  const call = (record: unknown, route: string[]) => a.portal.call('greenroom#topicPublisher', b.id, record, route)
  const { refusals } = (await b.act(currentRuntime)).discovery
  for (const record of [forged, null]) await expect(call(record, [b.id])).rejects.toThrow('was not accepted')
  expect(refusals.refusedMessages).toBe(0)
  await expect(
    call(
      { bytes, signature },
      Array.from({ length: 9 }, () => b.id),
    ),
  ).rejects.toThrow('route')
})

test("a peer's malformed request is refused, and a batch that does not decode counts as lost", async () => {
  await using messages = await a.act(() => topic('malformed').subscribe())
  for (const builtin of ['publish', 'topicDeliver', 'topicInterest', 'topicRefused'])
    await expect(a.portal.call(`greenroom#${builtin}`, [['malformed', 1]])).rejects.toThrow('malformed topic')
  await a.portal.call('greenroom#publish', [['malformed', Buffer.of(0xdc, 0, 2, 1, 2, 3)]])
  await expect(messages.next()).rejects.toMatchObject({ missed: 2 })
})
