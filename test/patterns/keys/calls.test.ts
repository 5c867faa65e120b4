import { setTimeout as delay } from 'node:timers/promises'
import * as v from 'valibot'
import { describe, expect, expectTypeOf, test } from 'vitest'
import {
  claim,
  currentSignal,
  detach,
  expose,
  intercept,
  type Interceptor,
  invite,
  moveOnAfter,
  sharded,
  shield,
  sleep,
  waitForActor,
} from '../../../index.ts'
import { discovery } from '../../../observe.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import {
  add,
  captureLogs,
  type Counter,
  declareCounters,
  hang,
  KEYS,
  look,
  statsOf,
  untilShared,
  watch,
} from './support/counters.ts'

expectNothingLeft()

describe('a call to a key', () => {
  test("runs alone, also across await, and in its caller's order", async () => {
    const { counters } = declareCounters()
    await using mesh = await openTestMesh()
    await mesh.startActor('a', { modules: [counters] })
    await mesh.startActor('b', { modules: [counters] })
    const counts = await mesh.act(() => Promise.all(Array.from({ length: 300 }, () => counters.get('one').run(add))))
    expect(counts).toEqual(Array.from({ length: 300 }, (_, index) => index + 1))
  })

  test('keeps its order behind a large argument, and behind a slow interceptor', async () => {
    const seen: number[] = []
    const note = (_counter: Counter, number: number, _load?: Uint8Array) => void seen.push(number)
    const { counters } = declareCounters({ note })
    await using mesh = await openTestMesh()
    const owner = await mesh.startActor('a', { modules: [counters] })
    const serve: Interceptor = async (call, next) => {
      await delay(call.args[1] === 2 ? 30 : 0)
      return await next()
    }
    await owner.act(() => intercept({ serve }))
    await mesh.act(async () => {
      const key = counters.get('one')
      await key.run(look)
      await Promise.all([key.run(note, 0, new Uint8Array(5e6)), ...[1, 2, 3, 4].map((number) => key.run(note, number))])
    })
    expect(seen).toEqual([0, 1, 2, 3, 4])
  })

  test('returns the value of its own moment, although the next call changes that object', async () => {
    const list: number[] = []
    const push = async () => Object.assign(list, { [list.length]: list.length })
    const { counters } = declareCounters({ push })
    await using mesh = await openTestMesh({ modules: [counters] })
    const lists = await mesh.act(() => Promise.all([1, 2, 3].map(() => counters.get('one').run(push))))
    expect(lists).toEqual([[0], [0, 1], [0, 1, 2]])
  })

  test('undoes nothing when it throws', async () => {
    function fail(counter: Counter): never {
      counter.count = 7
      throw new RangeError('no')
    }
    const { counters } = declareCounters({ fail })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(async () => {
      expect(await failureOf(counters.get('one').run(fail))).toMatchObject({ cause: { name: 'RangeError' } })
      expect(await counters.get('one').run(add)).toBe(8)
    })
  })

  test('is cancelled by its timeout, also while it waits for a stuck key, and the key goes on', async () => {
    const { counters } = declareCounters()
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(async () => {
      const key = counters.get('one')
      await key.run(add)
      const stuck = failureOf(key.with({ timeoutMs: 200 }).run(hang))
      const queued = failureOf(key.with({ timeoutMs: 20 }).run(add))
      const last = key.run(add)
      expect(await Promise.all([stuck, queued])).toMatchObject([
        { code: 'DEADLINE_EXCEEDED' },
        { code: 'DEADLINE_EXCEEDED' },
      ])
      expect(await last).toBe(2)
    })
  })

  test('waits for the first owner, and throws NO_MEMBER after 30 s without one', async () => {
    const { counters } = declareCounters()
    using clock = fakeClock()
    await using mesh = await openTestMesh()
    const early = failureOf(mesh.act(() => counters.get('one').run(add)))
    await eventually('the call waits', () => clock.pending > 0)
    await clock.advance(30_000)
    expect(await early).toMatchObject({ code: 'NO_MEMBER', message: expect.stringContaining('modules') })
    const patient = mesh.act(() => counters.get('one').run(add))
    await mesh.startActor('a', { modules: [counters] })
    expect(await patient).toBe(1)
  })

  test.each([[['a']], [['a', 'b']], [['a', 'b', 'c']]])('throws CALL_CYCLE in the cycle %j', async (keys) => {
    async function pass({ key }: Counter): Promise<void> {
      await counters.get(keys[(keys.indexOf(key) + 1) % keys.length]!).run(pass)
    }
    const { counters } = declareCounters({ pass })
    await using mesh = await openTestMesh({ modules: [counters] })
    await untilShared(mesh, await mesh.startActor('other', { modules: [counters] }))
    expect(await failureOf(mesh.act(() => counters.get('a').run(pass)))).toMatchObject({
      cause: { code: 'CALL_CYCLE' },
    })
    expect(await mesh.act(() => counters.get('a').run(add))).toBe(1)
  })

  test('may call a slow key, and its own from a task', async () => {
    const slow = async () => await sleep(400)
    async function outer({ key, context }: Counter): Promise<void> {
      context.nursery.start(() => counters.get(key).run(add))
      await counters.get('inner').run(slow)
    }
    const { counters } = declareCounters({ outer, slow })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => counters.get('a').run(outer))
    expect(await mesh.act(() => counters.get('a').run(add))).toBe(2)
  })

  test('is checked by its schemas, and opens no key if they refuse it', async () => {
    const plus = (counter: Counter, by: number) => counter.count + by
    const { counters, witness } = declareCounters({ plus }, { args: { plus: [v.pipe(v.number(), v.minValue(1))] } })
    await using mesh = await openTestMesh({ modules: [counters] })
    const error = await failureOf(mesh.act(() => counters.get('one').run(plus, 0)))
    expect(error).toMatchObject({ cause: { code: 'INVALID_ARGUMENT', argument: 1 } })
    expect([witness.opens, (await statsOf(mesh)).openKeys]).toEqual([0, 0])
    expect(await mesh.act(() => counters.get('one').run(plus, 2))).toBe(2)
  })

  test('shows interceptors its key and arguments, and carries their meta', async () => {
    const plus = (counter: Counter, by: number) => ({ count: counter.count + by })
    const { counters, witness } = declareCounters({ plus })
    await using mesh = await openTestMesh()
    const owner = await mesh.startActor('a', { modules: [counters] })
    const seen: unknown[] = []
    await owner.act(() =>
      intercept({
        serve: ({ functionId, args, meta }, next) => next().finally(() => seen.push([functionId, args, meta])),
      }),
    )
    await mesh.act(async () => {
      using _sending = intercept({
        send(call, next) {
          call.meta = { key: call.args[0] }
          return next()
        },
      })
      expect(await counters.get('one').run(plus, 2)).toEqual({ count: 2 })
    })
    expect(seen).toEqual([[`${witness.name}#plus`, ['one', 2], { key: 'one' }]])
  })

  test('may be sent to any owner with the key first, as the command does, but not by a page', async () => {
    captureLogs()
    const { counters, witness } = declareCounters()
    await using mesh = await openTestMesh({ modules: [counters] })
    const other = await mesh.startActor('other', { modules: [counters] })
    expect(await mesh.act(() => Promise.all(KEYS.map((key) => other.portal.call(`${witness.name}#add`, key))))).toEqual(
      KEYS.map(() => 1),
    )
    const asUser = mesh.actAs('ada', () => other.portal.call(`${witness.name}#add`, 'one'))
    expect(await failureOf(asUser)).toMatchObject({ cause: { message: expect.stringContaining('a page cannot') } })
  })

  test('of a guest needs the right to the function, and follows a move', async () => {
    const { counters, witness } = declareCounters()
    await using mesh = await openTestMesh({ mesh: 'keys' })
    const door = await mesh.startActor('door', { gateway: true })
    const first = await mesh.startActor('first', { modules: [counters] })
    const can = [`call ${witness.name}#add`, `call ${witness.name}#watch`]
    const guest = await mesh.startActor('guest', { join: await door.act(() => invite('keys', { can })) })
    const addAll = () => guest.act(() => Promise.all(KEYS.map((key) => counters.get(key).run(add))))
    await addAll()
    const stream = await guest.act(() => counters.get('key-0').run(watch))
    expect(await stream.next()).toMatchObject({ value: 1 })
    await mesh.startActor('second', { modules: [counters] })
    await first.leave()
    expect(await failureOf(stream.next())).toMatchObject({ code: 'KEY_MOVED' })
    expect(await addAll()).toEqual(KEYS.map(() => 2))
    expect(String(await failureOf(guest.act(() => counters.get('one').run(look))))).toContain(`${witness.name}#look`)
  })
})

describe('a key', () => {
  test('closes after two minutes without use, and opens with its state', async () => {
    const { counters, witness } = declareCounters()
    using clock = fakeClock()
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => counters.get('one').run(add))
    await clock.advance(100_000)
    await mesh.act(() => counters.get('one').run(add))
    await clock.advance(119_000)
    expect(witness.open.size).toBe(1)
    await clock.advance(1_000)
    await eventually('it has closed', async () => (await statsOf(mesh)).openKeys === 0)
    expect(await statsOf(mesh)).toMatchObject({ closedKeys: 1, shards: 128 })
    expect(await mesh.act(() => counters.get('one').run(look))).toMatchObject({ count: 2, lostAt: undefined })
  })

  test('stays open for a stream and for a task, but with idleMs not for a task', async () => {
    const onOpen = ({ key, context }: Counter) => key === 'task' && context.nursery.start(hang)
    const { counters, witness } = declareCounters({}, { onOpen })
    const brief = declareCounters({}, { onOpen, idleMs: 1_000 })
    using clock = fakeClock()
    await using mesh = await openTestMesh({ modules: [counters, brief.counters] })
    await mesh.act(() =>
      Promise.all([counters.get('task'), counters.get('idle'), brief.counters.get('task')].map((key) => key.run(add))),
    )
    await using stream = await mesh.act(() => counters.get('stream').run(watch))
    await stream.next()
    await clock.advance(600_000)
    await eventually('the idle ones have closed', () => !witness.open.has('idle') && brief.witness.open.size === 0)
    expect([...witness.open.keys()].toSorted()).toEqual(['stream', 'task'])
  })

  test('loses no call while it idles all the time', async () => {
    const { counters, witness } = declareCounters({}, { idleMs: 1 })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(async () => {
      for (let round = 0; round < 60; round++) {
        const counts = await Promise.all([1, 2].map(() => counters.get('one').run(add)))
        expect(counts).toEqual([2 * round + 1, 2 * round + 2])
        await delay(round % 5)
      }
    })
    expect(witness.opens).toBeGreaterThan(5)
    expect(witness.twice).toEqual([])
  })

  test('is forgotten only if close returns undefined', async () => {
    const { counters } = declareCounters({}, { idleMs: 1, close: ({ key }) => (key === 'kept' ? 0 : undefined) })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => Promise.all(['kept', 'gone'].map((key) => counters.get(key).run(add))))
    await eventually('both have closed', async () => (await statsOf(mesh)).openKeys === 0)
    expect(await statsOf(mesh)).toMatchObject({ closedKeys: 1 })
  })

  test("outlives its first caller's block, and ends what open and its calls have begun before close", async () => {
    const order: string[] = []
    const work = (name: string) =>
      sleep(Infinity).finally(() => shield(1_000, () => sleep(20).then(() => void order.push(name))))
    const begin = () => void work('of a call').catch(() => {})
    let signal: AbortSignal | undefined
    function onOpen({ context }: Counter): void {
      signal = currentSignal()
      work('of open').catch(() => {})
      context.nursery.start(() => work('task'))
    }
    const { counters } = declareCounters({ begin }, { onOpen, close: () => void order.push('close') })
    {
      await using mesh = await openTestMesh({ modules: [counters] })
      await mesh.act(() => moveOnAfter(100, () => counters.get('one').run(begin).then(hang)))
      expect([order, signal!.aborted]).toEqual([[], false])
    }
    expect(order.slice(0, 3).toSorted()).toEqual(['of a call', 'of open', 'task'])
    expect([order[3], signal!.aborted]).toEqual(['close', true])
  })

  test('keeps what was handed if open throws', async () => {
    let isBroken = false
    const onOpen = () => isBroken && Promise.reject(new Error('broken'))
    const { counters, witness } = declareCounters({}, { onOpen, idleMs: 1 })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => counters.get('one').run(add))
    await eventually('it has closed', () => witness.open.size === 0)
    isBroken = true
    expect(await failureOf(mesh.act(() => counters.get('one').run(add)))).toMatchObject({
      cause: { message: 'broken' },
    })
    isBroken = false
    expect(await mesh.act(() => counters.get('one').run(add))).toBe(2)
  })

  test('gives up an open that hangs after 30 s, and its first caller need not wait for that', async () => {
    const lines = captureLogs()
    let opens = 0
    const { counters } = declareCounters({}, { onOpen: () => ++opens === 1 && hang() })
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ modules: [counters], profile: 'wan' })
    const leaving = new AbortController()
    const first = failureOf(mesh.act(() => counters.get('one').with({ signal: leaving.signal }).run(add)))
    await eventually('it opens', () => opens === 1)
    leaving.abort('left')
    expect(await first).toBe('left')
    const second = mesh.act(() => counters.get('one').run(add))
    await clock.advance(30_000)
    expect([await second, lines]).toEqual([1, []])
  })

  test('closes with its state if a task throws, which is logged', async () => {
    const lines = captureLogs()
    const explode = ({ context }: Counter) => void context.nursery.start(() => Promise.reject(new Error('boom')))
    const { counters, witness } = declareCounters({ explode })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => Promise.all([counters.get('one').run(add), counters.get('one').run(explode)]))
    await eventually('it has closed', () => witness.open.size === 0)
    expect(lines).toEqual([expect.stringMatching(/'one'.*boom/)])
    expect(await mesh.act(() => counters.get('one').run(add))).toBe(2)
  })

  test('cuts off a call that still waits 5 s after its task has failed', async () => {
    captureLogs()
    async function depend({ context }: Counter): Promise<void> {
      context.nursery.start(() => Promise.reject(new Error('boom')))
      await hang()
    }
    const { counters } = declareCounters({ depend })
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => counters.get('one').run(add))
    const stuck = failureOf(mesh.act(() => counters.get('one').run(depend)))
    const behind = mesh.act(() => counters.get('one').run(add))
    await advanceUntil(clock, 'the next call has run', behind)
    expect([await stuck, await behind]).toMatchObject([{ code: 'KEY_MOVED' }, 2])
  })

  test('gets lostAt after a close that has called a key, which it may only do detached', async () => {
    const lines = captureLogs()
    async function close({ key, count }: Counter): Promise<number> {
      if (key === 'waits') await counters.get('lobby').run(add)
      if (key === 'tells') detach(() => counters.get('lobby').run(add)).catch(() => {})
      return count
    }
    const { counters } = declareCounters({}, { close, idleMs: 20 })
    await using mesh = await openTestMesh({ modules: [counters] })
    await mesh.act(() => Promise.all(['waits', 'tells'].map((key) => counters.get(key).run(add))))
    await eventually('all have closed', async () => (await statsOf(mesh)).closedKeys === 2)
    expect(lines).toEqual([expect.stringMatching(/ERROR.*'waits'.*detach/)])
    const seen = await mesh.act(() => Promise.all(['waits', 'lobby'].map((key) => counters.get(key).run(look))))
    expect(seen).toMatchObject([{ count: 0, lostAt: expect.any(Number) }, { count: 1 }])
  })
})

describe('sharded', () => {
  test('leaves an owner of eight kinds its own 64 claims, and lists the shards of a kind as one', async () => {
    const kinds = Array.from({ length: 9 }, () => declareCounters().counters)
    await using mesh = await openTestMesh()
    const owner = await mesh.startActor('a', { modules: kinds.slice(1) })
    expect(await mesh.act(() => Promise.all(kinds.slice(1).map((kind) => kind.get('one').run(add))))).toHaveLength(8)
    await owner.act(() => Promise.all(Array.from({ length: 64 }, (_, number) => claim(`name-${number}`))))
    const { claims } = await owner.act(() => discovery.snapshot())
    expect(claims.filter(({ name }) => name.includes('128 held'))).toHaveLength(8)
    expect(claims).toHaveLength(72)
    expect(await failureOf(mesh.startActor('b', { modules: kinds }))).toMatchObject({ limit: 'MAX_SHARDED_KINDS' })
  })

  test('takes no call before the setup of its owner has returned', async () => {
    const order: string[] = []
    const setup = () => delay(100).then(() => void order.push('setup'))
    const module = expose(import.meta, { setup }, 'keys-setup')
    const { counters } = declareCounters({}, { onOpen: () => order.push('open') })
    await using mesh = await openTestMesh()
    await Promise.all([
      mesh.startActor('a', { modules: [counters, module], setup }),
      mesh.act(() => waitForActor('a').then(() => counters.get('one').run(add))),
    ])
    expect(order).toEqual(['setup', 'open'])
  })

  test('names the cure for bad input', async () => {
    const open = () => 0
    const declare = sharded as (...args: unknown[]) => unknown
    expect(() => declare(import.meta, 'a b', {}, { open, close: open })).toThrow('letters')
    expect(() => declare(import.meta, 'bad', [open], { open, close: open })).toThrow('by name')
    expect(() => declare(import.meta, 'bad', {}, { open })).toThrow('needs close')
    expect(() => declare(import.meta, 'bad', {}, { open, close: open, idle: 5 })).toThrow('idleMs')
    expect(() => declare(import.meta, 'bad', {}, { open, close: open, args: { move: [] } })).toThrow('move')
    const { counters } = declareCounters()
    for (const key of ['', 7, 'x'.repeat(1_025)]) expect(() => counters.get(key as string)).toThrow('1 to 1024 bytes')
    expect(() => counters.get('one').run(() => 1)).toThrow('give it to sharded()')
    expect(await failureOf(counters.get('one').run(add))).toMatchObject({ code: 'NO_ACTOR' })
  })

  test('infers the types of the state, the arguments and the results', () => {
    class Room {
      readonly moves: string[]
      constructor(moves: string[] = []) {
        this.moves = moves
      }
    }
    const move = (room: Room, square: string) => room.moves.push(square)
    async function* replay(room: Room) {
      yield* room.moves
    }
    const rooms = sharded(
      import.meta,
      'typed',
      { move, replay },
      { open: (_key, handed) => new Room(handed), close: (room) => room.moves },
    )
    const use = async () => {
      expectTypeOf(rooms.get('a').run(move, 'e4')).toEqualTypeOf<Promise<number>>()
      for await (const square of rooms.get('a').run(replay)) expectTypeOf(square).toEqualTypeOf<string>()
      // @ts-expect-error the square is text
      await rooms.get('a').run(move, 4)
      // @ts-expect-error `close` must return what `open` takes
      sharded(import.meta, 'typed', { move }, { open: (_key, handed?: string[]) => new Room(handed), close: () => 4 })
    }
    expect(use).toBeTypeOf('function')
  })
})
