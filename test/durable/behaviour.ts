// What entities guarantee on every store.
import { beforeEach, describe, expect, test } from 'vitest'
import { cancelScope, currentActor, DeadlineExceeded, LimitExceeded, sleep } from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { fakeClock } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { watchLeftovers } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { act, actNow, add, boxes, countOf, hook, inBox, keyAt, meshOf, put, read, thrownBy } from './support.ts'

const untilCount = async (key: string, count: number): Promise<unknown> =>
  await eventually(`${key} is ${count}`, async () => (await countOf(key)) === count)
const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

export function entityBehaviour(name: string, newStore: () => Promise<string> | string): void {
  describe(`entities on ${name}`, () => {
    // This runs after the meshes have ended, which an afterEach would not.
    beforeEach(({ onTestFinished }) => onTestFinished(watchLeftovers()))

    test('calls to a key run in turn, and their state outlives all replicas', async () => {
      const { mesh, replicas } = await meshOf(await newStore())
      await mesh.act(async () => {
        const counts = await Promise.all(range(200).map(async () => await boxes.get('ada').run(add, 1)))
        expect(counts).toEqual(range(200).map((i) => i + 1))
        const slowly = hook(async (self) => {
          const { count } = self.state
          await sleep(1)
          self.state.count = count + 1
        })
        await Promise.all(range(10).map(async () => await boxes.get('ada').run(act, slowly)))
      })
      for (const replica of replicas) await replica.die()
      await mesh.startActor('new', { modules: [boxes] })
      expect(await mesh.act(() => countOf('ada'))).toBe(210)
    })

    test('a throw, a cancel, a deadline or a state over its limit rolls back state, timers and sends', async () => {
      const { mesh } = await meshOf(await newStore())
      await mesh.act(async () => {
        const ada = boxes.get('ada')
        const changeThen = (end: Parameters<typeof hook>[0]): string =>
          hook((self) => {
            self.state.count = 99
            self.setTimer('t', 0, add, 99)
            self.send(boxes.get('bob'), add, 99)
            return end(self)
          })
        await ada.run(add, 1)
        const throws = changeThen(() => JSON.parse('{'))
        expect(await thrownBy(ada.run(actNow, throws))).toBeInstanceOf(SyntaxError)
        const swallows = changeThen(async () => await sleep(60_000).catch(() => {}))
        expect(await failureOf(ada.with({ timeoutMs: 30 }).run(act, swallows))).toBeInstanceOf(DeadlineExceeded)
        const blocks = changeThen(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60))
        expect(await failureOf(ada.with({ timeoutMs: 30 }).run(actNow, blocks))).toBeInstanceOf(DeadlineExceeded)
        const { cancelled } = await cancelScope(async (scope) => {
          const cancels = changeThen(async () => {
            scope.cancel()
            return await sleep(60_000).catch(() => {})
          })
          await ada.run(act, cancels)
        })
        expect(cancelled).toBe(true)
        const grows = changeThen((self) => {
          self.state.value = 'x'.repeat(1024 * 1024)
        })
        expect(await thrownBy(ada.run(act, grows))).toBeInstanceOf(LimitExceeded)
        const keepsFunction = changeThen((self) => {
          self.state.value = add
        })
        expect(await thrownBy(ada.run(act, keepsFunction))).toMatchObject({
          message: expect.stringContaining('state.value'),
        })
        // Any leaked timer would have fired before this later one.
        await inBox('ada', (self) => self.send(boxes.get('bob'), add, 1))
        await untilCount('bob', 1)
        expect(await ada.run(read)).toEqual({ count: 1 })
      })
    })

    test('a call whose replica dies is repeated elsewhere with the same callId, and so is its nested call, once', async () => {
      const { mesh, replicas } = await meshOf(await newStore())
      await mesh.act(async () => {
        const [key, other] = [await keyAt('a'), await keyAt('b')]
        const callIds: string[] = []
        const result = inBox(key, async (self) => {
          self.state.count += await boxes.get(other).run(add, 5)
          callIds.push(self.callId)
          if (currentActor().name === 'a') await sleep(60_000)
          return currentActor().name
        })
        await eventually('the first run', () => callIds.length === 1)
        await replicas[0]!.die()
        expect(await result).toBe('b')
        expect(callIds).toEqual([callIds[0], callIds[0]])
        expect([await countOf(key), await countOf(other)]).toEqual([5, 5])
      })
    })

    test('an id returns the first result for its key and function, unless the call threw', async () => {
      const { mesh } = await meshOf(await newStore())
      await mesh.act(async () => {
        const once = boxes.get('ada').with({ id: 'order\0 1' })
        expect(await Promise.all([once.run(add, 5), once.run(add, 5), once.run(add, 7)])).toEqual([5, 5, 5])
        expect(await boxes.get('bob').with({ id: 'order\0 1' }).run(add, 2)).toBe(2)
        const fails = hook(() => JSON.parse('{'))
        expect(await thrownBy(once.run(act, fails))).toBeInstanceOf(SyntaxError)
        const tellsId = hook((self) => self.callId)
        expect(await once.run(act, tellsId)).toBe('order\0 1')
        // The first call changes nothing, and still uses up the id.
        await boxes.get('ada').run(put, 'old')
        await once.run(put, 'old')
        await boxes.get('ada').run(put, 'new')
        await once.run(put, 'old')
        expect(await boxes.get('ada').run(read)).toEqual({ count: 5, value: 'new' })
      })
    })

    test('timers are replaced and cleared by name, and those of dead replicas fire once', async () => {
      const { mesh, replicas } = await meshOf(await newStore())
      using clock = fakeClock()
      await mesh.act(async () => {
        for (const key of range(20))
          await inBox(`${key}`, (self) => {
            self.setTimer('replaced', 10, add, 1_000)
            self.setTimer('cleared', 10, add, 1_000)
          })
        for (const key of range(20))
          await inBox(`${key}`, (self) => {
            self.setTimer('replaced', 5_000, add, 1)
            self.clearTimer('cleared')
          })
      })
      for (const replica of replicas) await replica.die()
      await clock.advance(5_000)
      for (const next of ['c', 'd']) await mesh.startActor(next, { modules: [boxes] })
      await mesh.act(async () => {
        for (const key of range(20)) await untilCount(`${key}`, 1)
      })
    })

    test('many sends to one new key each take effect once', async () => {
      const { mesh } = await meshOf(await newStore())
      await mesh.act(async () => {
        const key = await keyAt('a')
        await inBox(await keyAt('b'), (self) => range(100).forEach(() => self.send(boxes.get(key), add, 1)))
        await untilCount(key, 100)
        const [a] = await Promise.all(mesh.actors.map(async (actor) => await actor.act(() => readVitals())))
        expect(a!.entities).toMatchObject([{ kind: 'box', timersFired: 100, failingTimers: 0 }])
        expect(a!.entities![0]!.hotKeys[0]!.key).toBe(key)
      })
    })

    test('a failing timer is shown, and tried again with the same callId until it succeeds', async () => {
      const { mesh, replicas } = await meshOf(await newStore(), 1)
      using clock = fakeClock()
      const callIds: string[] = []
      const flaky = hook((self) => {
        self.state.count += 1
        if (callIds.push(self.callId) === 1) throw new Error('no mail server')
      })
      await mesh.act(() => inBox('ada', (self) => self.setTimer('mail', 0, act, flaky)))
      const failures = async (): Promise<unknown> =>
        (await replicas[0]!.act(() => readVitals())).entities![0]!.failures[0]
      expect(await eventually('the failure shows', failures)).toEqual({
        key: 'ada',
        name: 'mail',
        function: 'act',
        isParked: false,
        attempts: 1,
        error: 'Error: no mail server',
      })
      await clock.advance(1_000)
      await mesh.act(() => untilCount('ada', 1))
      expect(callIds).toEqual([callIds[0], callIds[0]])
    })

    test('delete removes the row and its timers, and later changes of that call make a new one', async () => {
      const { mesh } = await meshOf(await newStore())
      using clock = fakeClock()
      await mesh.act(async () => {
        for (const key of ['gone', 'again'])
          await inBox(key, (self) => {
            self.state.value = 'old'
            self.setTimer('old', 10, add, 1_000)
          })
        await inBox('gone', (self) => self.delete())
        await inBox('again', (self) => {
          self.delete()
          self.setTimer('new', 20, add, 1)
        })
        expect(await countOf('only read')).toBe(0)
        await clock.advance(20)
        await untilCount('again', 1)
        expect(await Array.fromAsync(boxes.list())).toEqual([{ key: 'again', state: { count: 1 } }])
      })
    })

    test('any text is a key, any value is kept, and list yields keys in order over several pages', async () => {
      const { mesh } = await meshOf(await newStore())
      const keys = [
        '',
        '\0',
        '\u0001',
        '%',
        "'; drop table entities; --",
        '007',
        '7',
        '__proto__',
        'a/b',
        'é',
        'é'.repeat(512),
        '🙂',
      ]
      const value = { map: new Map([[1n, new Date(5)]]), bytes: new Uint8Array([0, 255]), zero: -0, gap: undefined }
      await mesh.act(async () => {
        for (const key of keys) await boxes.get(key).run(put, { key, ...value })
        const listed = await Array.fromAsync(boxes.list())
        expect(listed).toEqual(keys.map((key) => ({ key, state: { count: 0, value: { key, ...value } } })))
        const large = 'x'.repeat(1_000_000)
        await Promise.all(range(7).map(async (i) => await boxes.get(`%${i}`).run(put, large)))
        const rest = await Array.fromAsync(boxes.list({ prefix: '%', after: '%' }), ({ key }) => key)
        expect(rest).toEqual(range(7).map((i) => `%${i}`))
      })
    })

    test('watch yields committed states, skips for a slow reader, and follows a drain and a death', async () => {
      const { mesh, replicas } = await meshOf(await newStore(), 3)
      await mesh.act(async () => {
        const key = await keyAt('a')
        const states = boxes.get(key).watch()
        const seen: number[] = []
        const until = async (count: number): Promise<void> => {
          while (seen.at(-1) !== count) seen.push((await states.next()).value!.count)
        }
        await until(0)
        await thrownBy(
          inBox(key, (self) => {
            self.state.count = -1
            return JSON.parse('{')
          }),
        )
        for (const _ of range(30)) await boxes.get(key).run(add, 1)
        await until(30)
        expect(seen.length).toBeLessThan(5)
        expect(await replicas[0]!.portal.drainActor()).toEqual({ complete: true })
        await boxes.get(key).run(add, 1)
        await until(31)
        await replicas[1]!.die()
        await boxes.get(key).run(add, 1)
        await until(32)
        expect(seen).toEqual([...new Set(seen)].toSorted((a, b) => a - b))
        await states.return()
        const streams = async (): Promise<number> => (await replicas[2]!.act(() => readVitals())).streams.length
        await eventually('no stream is left', async () => (await streams()) === 0)
      })
    })
  })
}

/** Each test mesh has a memory store of its own, so this needs a database. */
export function sharedStoreBehaviour(name: string, newStore: () => Promise<string> | string): void {
  test(`two meshes that know nothing of each other lose no update of one key on ${name}`, async () => {
    const store = await newStore()
    const meshes = [await meshOf(store, 1), await meshOf(store, 1)]
    const addMany = async (): Promise<number[]> => {
      const counts = []
      for (let i = 0; i < 30; i++) counts.push(await boxes.get('ada').run(add, 1))
      return counts
    }
    const counts = await Promise.all(meshes.flatMap(({ mesh }) => [mesh.act(addMany), mesh.act(addMany)]))
    expect(counts.flat().toSorted((a, b) => a - b)).toEqual(range(120).map((i) => i + 1))
    for (const { mesh } of meshes) expect(await mesh.act(() => countOf('ada'))).toBe(120)
  })
}
