import { describe, expect, expectTypeOf, test } from 'vitest'
import { openStore } from '../../durable/store/open-store.ts'
import {
  currentActor,
  entity,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  NotExposed,
  openNursery,
  type Self,
  sleep,
} from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { StoreFailed } from '../../store.ts'
import { fakeClock, openTestMesh } from '../../testing/index.ts'
import { advanceUntil } from '../support/advance-until.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf } from '../support/failure-of.ts'
import { faults } from './faulty-store.ts'
import { newFile, receipt, write } from './store/support.ts'
import { act, actNow, add, type Box, boxes, countOf, hook, inBox, keyAt, meshOf, read, thrownBy } from './support.ts'

const FAULTY = new URL('./faulty-store.ts', import.meta.url).href
const initial = (): Box => ({ count: 0 })
const saying = (text: string): unknown => expect.objectContaining({ message: expect.stringContaining(text) })

describe('entity()', () => {
  test('names the cause and the cure of bad input', async () => {
    expect(() => entity(import.meta, 'a/b', { add }, { initial })).toThrow('1 to 64 letters')
    expect(() => entity(import.meta, 'x', { $add: add }, { initial })).toThrow('rename it')
    expect(() => entity(import.meta, 'x', { *items() {} }, { initial })).toThrow('use watch()')
    expect(() => entity(import.meta, 'x', { add }, undefined as never)).toThrow("needs the option 'initial'")
    expect(() => entity(import.meta, 'x', { add }, { initial: { count: 0 } as never })).toThrow('function')
    expect(() => boxes.get(7 as never)).toThrow('must be a string')
    expect(() => boxes.get('é'.repeat(513))).toThrow('use a hash')
    expect(() => boxes.get('\ud83d')).toThrow('surrogate')
    expect(() => boxes.get('a').with({ id: '' })).toThrow('is empty')
    expect(await failureOf(boxes.get('a').run(function other() {}))).toBeInstanceOf(NotExposed)
  })

  test('takes the types of a call from its function', () => {
    const ada = boxes.get('ada')
    expectTypeOf(() => ada.run(add, 1)).returns.toEqualTypeOf<Promise<number>>()
    expectTypeOf(() => ada.watch()).returns.toEqualTypeOf<AsyncGenerator<Box, void>>()
    // @ts-expect-error: the argument is a number
    expectTypeOf(() => ada.run(add, 'one')).toBeFunction()
    // @ts-expect-error: the function is for another state
    expectTypeOf(() => ada.run((self: Self<{ name: string }>) => self.state.name)).toBeFunction()
  })
})

describe('a call', () => {
  test('sends the arguments that it was given, also if it has to wait for a replica', async () => {
    const { mesh } = await meshOf('memory:', 0)
    const amounts = [1]
    const sum = (self: Self<Box>, all: number[]): number => {
      self.state.count = all.length
      return all.length
    }
    const sums = entity(import.meta, 'sum', { sum }, { initial })
    const result = mesh.act(() => sums.get('a').run(sum, amounts))
    amounts.push(2)
    await mesh.startActor('late', { modules: [sums] })
    expect(await result).toBe(1)
  })

  test('fails with NO_MEMBER if nobody serves its kind, and with its signal’s reason', async () => {
    const { mesh } = await meshOf('memory:', 0)
    await mesh.act(async () => {
      const error = await failureOf(boxes.get('a').with({ timeoutMs: 20 }).run(read))
      expect(error).toMatchObject({ code: 'NO_MEMBER', message: expect.stringContaining('modules') })
      const signal = AbortSignal.timeout(10)
      expect(await failureOf(boxes.get('a').with({ signal }).watch().next())).toBe(signal.reason)
    })
  })

  test('is refused with an unknown option', () => {
    const options = Object.fromEntries([['timeout', 20]])
    expect(() => boxes.get('a').with(options)).toThrow(/'timeout'/)
  })

  test('that is cancelled while it waits for its key never runs', async () => {
    const { mesh } = await meshOf('memory:', 1)
    await mesh.act(async () => {
      const gate = Promise.withResolvers<void>()
      const first = inBox('a', () => gate.promise)
      await failureOf(boxes.get('a').with({ timeoutMs: 20 }).run(add, 1))
      gate.resolve()
      await first
      expect(await countOf('a')).toBe(0)
    })
  })

  test('cannot leave work behind: a nested call must be awaited, and self closes', async () => {
    const { mesh } = await meshOf('memory:', 1)
    await mesh.act(async () => {
      const forgets = inBox('a', () => void inBox('b', () => sleep(60_000)).catch(() => {}))
      expect(await thrownBy(forgets)).toEqual(saying('await it, or use self.send'))
      let kept: Self<Box> | undefined
      await inBox('b', (self) => {
        kept = self
      })
      expect(() => kept!.setTimer('late', 0, add, 1)).toThrow('has returned')
      const tooMany = inBox('a', (self) => Array.from({ length: 10_001 }, () => self.send(boxes.get('b'), add, 1)))
      expect(await thrownBy(tooMany)).toBeInstanceOf(LimitExceeded)
      expect(await thrownBy(inBox('a', (self) => self.setTimer('t', Number.NaN, add, 1)))).toBeInstanceOf(
        InvalidArgument,
      )
    })
  })

  test('with a plain key is routed by whichever replica gets it', async () => {
    const { mesh, replicas } = await meshOf('memory:')
    const key = await mesh.act(() => keyAt('b'))
    const { portal } = replicas[0]!
    await mesh.act(async () => {
      expect(await portal.call('box#where', key)).toBe('b')
      for (const _ of [1, 2]) expect(await portal.call('box#add', { key: '7', id: 'x' }, 2)).toBe(2)
      expect(await portal.call('box#add', 7, 1)).toBe(3)
      expect(await Array.fromAsync(portal.stream('box#$list'))).toEqual([{ key: '7', state: { count: 3 } }])
      const states = portal.stream('box#$watch', '7')
      const drained = states.next().then(async () => await portal.drainActor())
      expect(await drained).toEqual({ complete: true })
      expect(await states.next()).toMatchObject({ done: true })
    })
  })
})

describe('calls that wait for each other', () => {
  test('fail with CALL_CYCLE in one chain', async () => {
    const { mesh } = await meshOf('memory:')
    const error = await mesh.act(() => thrownBy(inBox('a', () => inBox('b', () => countOf('a')))))
    expect(error).toMatchObject({
      code: 'CALL_CYCLE',
      message: expect.stringContaining('"box/a" -> "box/b" -> "box/a"'),
    })
  })

  test('fail with CALL_CYCLE across three chains, but a long wait is no cycle', async () => {
    const { mesh } = await meshOf('memory:')
    await mesh.act(async () => {
      const keys = [await keyAt('a'), await keyAt('b'), await keyAt('a', 'other')]
      let holding = 0
      const calls = keys.map(async (key, i) => {
        await inBox(key, async () => {
          holding += 1
          await eventually('all hold their key', () => holding >= 3)
          await countOf(keys[(i + 1) % 3]!)
        })
      })
      const errors = (await Promise.allSettled(calls)).flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
      expect(errors.length).toBeGreaterThan(0)
      for (const error of errors) expect(error).toMatchObject({ cause: { code: 'CALL_CYCLE' } })
      const slow = inBox('slow', () => sleep(500))
      expect(await inBox('waits', () => countOf('slow'))).toBe(0)
      await slow
    })
  })
})

describe('migrations', () => {
  const get = (self: Self<unknown>): unknown => self.state
  const set = (self: Self<unknown>, state: unknown): void => {
    self.state = state
  }
  const declare = (migrations: ((old: string) => unknown)[]): ReturnType<typeof entity<unknown>> =>
    entity<unknown>({ url: import.meta.url }, 'user', { get, set }, { initial: () => 'new', migrations })

  test('apply on every read, are stored with the next change, and older code refuses the result', async () => {
    const { mesh } = await meshOf('memory:', 0)
    const first = declare([])
    await mesh.startActor('a', { modules: [first] })
    await mesh.act(async () => {
      await first.get('read').run(set, 'a')
      await first.get('written').run(set, 'a')
      const third = declare([(old: string) => `${old}b`, (old: string) => `${old}c`])
      expect(await third.get('read').run(get)).toBe('abc')
      expect(await third.get('fresh').run(get)).toBe('new')
      expect(await Array.fromAsync(third.list(), ({ state }) => state)).toEqual(['abc', 'abc'])
      await third.get('written').run(set, 'd')
      expect(await third.get('written').run(get)).toBe('d')
      const again = declare([])
      expect(await again.get('read').run(get)).toBe('a')
      const error = await failureOf(again.get('written').with({ timeoutMs: 1_000 }).run(set, 'lost'))
      expect(error).toMatchObject({ code: 'STATE_TOO_NEW', message: expect.stringContaining('run the newer code') })
      expect(
        await thrownBy(
          declare([() => {}])
            .get('read')
            .run(get),
        ),
      ).toEqual(saying('must return the new state'))
    })
  })
})

test('list yields the keys before a state whose migration throws, and then names that key', async () => {
  const set = (self: Self<unknown>, state: unknown): void => {
    self.state = state
  }
  const declare = (migrations: ((old: string) => unknown)[]): ReturnType<typeof entity<unknown>> =>
    entity<unknown>({ url: import.meta.url }, 'name', { set }, { initial: () => '', migrations })
  const { mesh } = await meshOf('memory:', 0)
  const first = declare([])
  await mesh.startActor('a', { modules: [first] })
  await mesh.act(async () => {
    for (const [key, state] of Object.entries({ a: 'x', b: null, c: 'y' })) await first.get(key).run(set, state)
    const names = declare([(old) => old.toUpperCase()])
    const listed = names.list()
    expect((await listed.next()).value).toEqual({ key: 'a', state: 'X' })
    expect(await failureOf(listed.next())).toEqual(saying('name "b"'))
    expect(await Array.fromAsync(names.list({ after: 'b' }))).toEqual([{ key: 'c', state: 'Y' }])
  })
})

describe('replicas', () => {
  test('with another store do not start, and sends to their kinds are refused', async () => {
    const { mesh } = await meshOf('memory:', 1)
    const store = `sqlite:${newFile()}`
    const error = await failureOf(mesh.startActor('odd', { modules: [boxes], store }))
    expect(error).toMatchObject({ code: 'STORE_MISMATCH', message: expect.stringContaining('GREENROOM_STORE') })
    const others = entity(import.meta, 'other', { add }, { initial })
    await mesh.startActor('apart', { modules: [others], store })
    await mesh.act(async () => {
      const sends = inBox('a', (self) => self.send(others.get('b'), add, 1))
      expect(await thrownBy(sends)).toMatchObject({ code: 'STORE_MISMATCH' })
    })
  })

  test('refuse calls for as long as they see one with another store', async () => {
    const { mesh } = await meshOf('memory:', 1)
    const groups = ['entity:box', 'greenroom:store:other']
    const odd = await mesh.startActor('met later', { groups })
    expect(await mesh.act(() => failureOf(countOf('a')))).toMatchObject({ code: 'STORE_MISMATCH' })
    await odd.leave()
    expect(await mesh.act(() => countOf('a'))).toBe(0)
  })

  test('answer the nested calls of their last calls when no other replica is left', async () => {
    const { mesh, replicas } = await meshOf('memory:', 1)
    await mesh.act(async () => {
      const running = Promise.withResolvers<void>()
      const last = inBox('a', async () => {
        running.resolve()
        await eventually('the drain', () => currentActor().groups.length === 0)
        return await boxes.get('b').run(add, 1)
      })
      await running.promise
      expect(await replicas[0]!.portal.drainActor()).toEqual({ complete: true })
      expect(await last).toBe(1)
    })
  })

  test('finish a running timer when they drain, and serve from children', async () => {
    await using mesh = await openTestMesh()
    await mesh.act(() =>
      openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [boxes] })
        const runs: string[] = []
        const waitsForDrain = hook(async (self) => {
          runs.push(currentActor().name)
          await eventually('the drain', () => currentActor().groups.length === 0)
          await sleep(20)
          self.state.count += 1
        })
        await inBox('a', (self) => self.setTimer('t', 0, act, waitsForDrain))
        await eventually('the timer runs', () => runs.length > 0)
        expect(await child.drainActor()).toEqual({ complete: true })
        const next = await nursery.startActor('next', { modules: [boxes] })
        expect([await countOf('a'), runs]).toEqual([1, ['child']])
        await next.cancelActor()
      }),
    )
  })
})

describe('with a fake clock', () => {
  test('a watch throws after 30 s without a replica, also within a later deadline', async () => {
    const { mesh, replicas } = await meshOf('memory:', 1)
    using clock = fakeClock()
    await mesh.act(async () => {
      const states = boxes.get('a').with({ timeoutMs: 3_600_000 }).watch()
      await states.next()
      await replicas[0]!.leave()
      const error = failureOf(states.next())
      await advanceUntil(clock, 'the watch fails', error, 90_000)
      expect(await error).toBeInstanceOf(GreenroomError)
      expect(clock.now()).toBeGreaterThanOrEqual(30_000)
    })
  })

  test('advance fires a day of timers and their sends, in all replicas', async () => {
    const { mesh } = await meshOf('memory:')
    using clock = fakeClock()
    await mesh.act(async () => {
      const [key, other] = [await keyAt('a'), await keyAt('b')]
      const hourly: string = hook((self) => {
        self.send(boxes.get(other), add, 1)
        self.setTimer('hourly', 3_600_000, actNow, hourly)
      })
      await inBox(key, (self) => self.setTimer('hourly', 3_600_000, actNow, hourly))
      await clock.advance(24 * 3_600_000 - 1)
      expect(await countOf(other)).toBe(23)
      await clock.advance(1)
      expect(await countOf(other)).toBe(24)
    })
  })
})

describe('a failing store', () => {
  test('is ridden out, and a commit whose answer was lost is not doubled', async () => {
    const { mesh, replicas } = await meshOf(FAULTY, 1)
    let commits = 0
    using _ = faults(async (commit) => {
      if (++commits === 2) await commit()
      if (commits <= 2) throw new StoreFailed('the store is down', { isTransient: true })
      return await commit()
    })
    expect(await mesh.act(() => boxes.get('a').run(add, 1))).toBe(1)
    expect(await mesh.act(() => countOf('a'))).toBe(1)
    expect((await replicas[0]!.act(() => readVitals())).entities).toMatchObject([{ succeeded: 2, repeated: 2 }])
  })

  test.each([
    ['down', true],
    ['full', false],
  ])('that stays %s is the call’s error, and nothing of the call remains', async (why, isTransient) => {
    const { mesh } = await meshOf(FAULTY, 1)
    await mesh.act(async () => {
      await boxes.get('a').run(add, 1)
      {
        using _ = faults(() => Promise.reject(new StoreFailed(`the store is ${why}`, { isTransient })))
        const error = await failureOf(boxes.get('a').with({ timeoutMs: 500 }).run(add, 1))
        expect(error).toMatchObject({ code: 'STORE_FAILED', message: `the store is ${why}` })
      }
      expect(await countOf('a')).toBe(1)
    })
  })

  test('cannot apply a held commit after the repeat of its call has thrown', async () => {
    const { mesh } = await meshOf(FAULTY, 1)
    let held: (() => Promise<string[]>) | undefined
    using _ = faults(async (commit) => {
      if (held !== undefined) return await commit()
      held = commit
      throw new StoreFailed('no answer', { isTransient: true })
    })
    await mesh.act(async () => {
      const failsLater = inBox('a', (self) => {
        if (held !== undefined) return JSON.parse('{')
        self.state.count += 1
        return self.state.count
      })
      expect(await thrownBy(failsLater)).toBeInstanceOf(SyntaxError)
      expect(await held!()).toEqual([])
      expect(await countOf('a')).toBe(0)
    })
  })

  test('that a fast clock has purged ahead still takes calls', async () => {
    const url = `sqlite:${newFile()}`
    await using store = await openStore(url)
    const tomorrow = Date.now() + 86_400_000
    await store.commit([write('other/a', { receipts: [receipt('old', tomorrow)] })])
    await store.purge(tomorrow)
    const { mesh } = await meshOf(url, 1)
    expect(await mesh.act(() => boxes.get('a').run(add, 1))).toBe(1)
  })
})
