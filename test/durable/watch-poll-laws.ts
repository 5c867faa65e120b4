// Replicas poll with setInterval, which these tests fake. So a poll runs only when a test says so.
import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ENTITY_POLL_MS, type Envelope } from '../../durable/kind/protocol.ts'
import { SETTLING_POLLS, WATCH_POLL_KEYS } from '../../durable/feed/watch-poll.ts'
import { pack, toBytes } from '../../durable/store/format.ts'
import type { TestActor } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf } from '../support/failure-of.ts'
import { CountedStore } from './fixtures/counted-store.ts'
import { opened, write } from './store/support.ts'
import { add, type Box, boxes, meshOf } from './support.ts'

/** The polls that one replica needs for all keys. */
const ROUND = 3
const KEYS = Array.from({ length: ROUND * WATCH_POLL_KEYS }, (_, index) => `key ${index}`)
const ALL_AT_ONE = KEYS.map(() => ({ count: 1 }))

type Body = (watches: AsyncGenerator<Box, void>[], replicas: TestActor[]) => Promise<void>

/** Runs a test while all keys are watched, and the replicas have settled. */
async function whileWatching(store: CountedStore, replicaCount: number, body: Body): Promise<void> {
  const { mesh, replicas } = await meshOf(store.url, replicaCount)
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'], shouldClearNativeTimers: true })
  onTestFinished(() => void vi.useRealTimers())
  await mesh.act(async () => {
    const watches = KEYS.map((key) => boxes.get(key).watch())
    await nextOf(watches)
    await poll(store, SETTLING_POLLS)
    await body(watches, replicas)
    await Promise.all(watches.map((watch) => watch.return()))
  })
}

/** Returns the number of rows that each poll has loaded. */
async function poll(store: CountedStore, times: number): Promise<number[]> {
  const loaded: number[] = []
  while (loaded.length < times) {
    const before = store.loadedRows
    vi.advanceTimersByTime(ENTITY_POLL_MS)
    await eventually('the stamp is read', () => store.runningReads === 0)
    // Loads gather for a turn.
    await nextTurn()
    await nextTurn()
    await eventually('the rows are read', () => store.runningReads === 0)
    loaded.push(store.loadedRows - before)
  }
  return loaded
}

async function nextOf(watches: readonly AsyncIterator<unknown>[]): Promise<unknown[]> {
  return await Promise.all(watches.map(async (watch): Promise<unknown> => (await watch.next()).value))
}

async function setAllFromOutside({ innerUrl }: CountedStore): Promise<void> {
  const outside = await opened(innerUrl)
  const state = toBytes(pack({ count: 1 }, 'a box'))
  await outside.commit(KEYS.map((key) => write(`box/${key}`, { state })))
}

/** Calls as a caller does that has passed over the key's usual replica. */
async function addAt({ portal }: TestActor, key: string): Promise<void> {
  const envelope: Envelope = [key, randomUUID(), 0, Date.now() + 60_000, false, null, []]
  expect(await portal.call('box#add', envelope, 1)).toEqual([1])
}

export function watchPollLaws(name: string, newUrl: () => Promise<string> | string): void {
  describe(`many watches on ${name}`, () => {
    test('load no rows while the store is idle, and a fixed number beside a busy key', async () => {
      const store = new CountedStore(await newUrl())
      await whileWatching(store, 1, async () => {
        expect(await poll(store, 3)).toEqual([0, 0, 0])
        for (let second = 0; second < 5; second++) {
          await boxes.get('busy').run(add, 1)
          expect(await poll(store, 1)).toEqual([WATCH_POLL_KEYS])
        }
        expect(await poll(store, 4)).toEqual([WATCH_POLL_KEYS, WATCH_POLL_KEYS, 0, 0])
      })
    })

    test.each(['with', 'without'])('show writes from outside within one round, %s a change stamp', async (way) => {
      const store = new CountedStore(await newUrl())
      store.hasStamp = way === 'with'
      await whileWatching(store, 1, async (watches) => {
        await setAllFromOutside(store)
        expect(await poll(store, ROUND)).toEqual([WATCH_POLL_KEYS, WATCH_POLL_KEYS, WATCH_POLL_KEYS])
        expect(await nextOf(watches)).toEqual(ALL_AT_ONE)
      })
    })

    test('show the commits of another replica without a poll', async () => {
      await whileWatching(new CountedStore(await newUrl()), 2, async (watches, [replica]) => {
        await Promise.all(KEYS.map((key) => addAt(replica!, key)))
        expect(await nextOf(watches)).toEqual(ALL_AT_ONE)
      })
    })

    test('show a commit whose answer was lost without a poll', async () => {
      const store = new CountedStore(await newUrl())
      await whileWatching(store, 1, async ([watch]) => {
        store.losesAnswerFor = `box/${KEYS[0]}`
        await boxes.get(KEYS[0]!).run(add, 1)
        expect(await nextOf([watch!])).toEqual([{ count: 1 }])
      })
    })

    test("show the usual replica's commits after one poll, if they are open at another", async () => {
      const store = new CountedStore(await newUrl())
      await whileWatching(store, 2, async (_, [replica]) => {
        const strays = KEYS.map((key) => replica!.portal.stream('box#$watch', [key])[Symbol.asyncIterator]())
        await nextOf(strays)
        await Promise.all(KEYS.map((key) => boxes.get(key).run(add, 1)))
        await poll(store, 1)
        expect((await nextOf(strays)).flat()).toEqual(ALL_AT_ONE)
        await Promise.all(strays.map(async (stray) => await stray.return?.()))
      })
    })

    test('show unannounced commits after one poll, while a change of replicas settles', async () => {
      const store = new CountedStore(await newUrl())
      await whileWatching(store, 2, async (watches, [replica]) => {
        await replica!.portal.drainActor()
        await poll(store, 1)
        await setAllFromOutside(store)
        await poll(store, 1)
        expect(await nextOf(watches)).toEqual(ALL_AT_ONE)
      })
    })

    test('all fail after one poll of a store that is down', async () => {
      const store = new CountedStore(await newUrl())
      await whileWatching(store, 1, async (watches) => {
        store.isDown = true
        await poll(store, 1)
        const failures = await Promise.all(watches.map((watch) => failureOf(watch.next())))
        expect(failures).toMatchObject(KEYS.map(() => ({ code: 'STORE_FAILED' })))
      })
    })
  })
}
