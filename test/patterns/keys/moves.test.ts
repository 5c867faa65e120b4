import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { currentActor, findActor, shield, sleep } from '../../../index.ts'
import { KEYS_ROUTES } from '../../../patterns/keys/kind/builtins.ts'
import { shardOf } from '../../../patterns/keys/kind/shard-of.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { cutOff, fakeClock, openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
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

type Counters = ReturnType<typeof declareCounters>['counters']

const addAll = (at: Pick<TestMesh, 'act'>, counters: Counters) =>
  at.act(() => Promise.all(KEYS.map((key) => counters.get(key).run(add))))
const lookAll = (at: Pick<TestMesh, 'act'>, counters: Counters) =>
  at.act(() => Promise.all(KEYS.map((key) => counters.get(key).run(look))))

/** Sends three calls at once to each key, again and again. Returns a function that stops, and lists the wrong answers. */
function play(mesh: TestMesh, call: (key: string) => Promise<number>): () => Promise<string[]> {
  const faults: string[] = []
  const state = { isOn: true }
  const loops = mesh.act(() =>
    Promise.all(
      KEYS.map(async (key) => {
        for (let last = 0; state.isOn; await delay(20))
          for (const count of await Promise.all([1, 2, 3].map(() => call(key).catch(String))))
            if (count !== ++last) faults.push(`${key}: ${count} instead of ${last}`)
      }),
    ),
  )
  return async () => {
    state.isOn = false
    await loops
    return faults.slice(0, 5)
  }
}

describe('in an orderly move', () => {
  test('joins and leaves, also at the same time, lose no state and no call, and run none twice', async () => {
    const lines = captureLogs()
    const { counters, witness } = declareCounters()
    await using mesh = await openTestMesh({ profile: 'lan' })
    const start = (name: string) => mesh.startActor(name, { modules: [counters] })
    const a = await start('a')
    const stop = play(mesh, (key) => counters.get(key).run(add))
    await eventually('all keys are open', () => witness.open.size === KEYS.length)
    const [b, c, d] = await Promise.all([start('b'), start('c'), start('d')])
    await untilShared(a, b, c, d)
    const [e] = await Promise.all([start('e'), a.leave(), b.leave(), c.leave()])
    await d.leave()
    expect(await stop()).toEqual([])
    expect(await lookAll(mesh, counters)).toMatchObject(KEYS.map(() => ({ owner: 'e', lostAt: undefined })))
    expect([witness.twice, lines, (await statsOf(e)).losses]).toEqual([[], [], 0])
  })

  test('keys that call each other finish their calls', async () => {
    async function relay({ key }: Counter): Promise<number> {
      await delay(3)
      return await counters.get(`inner-${key}`).run(add)
    }
    const { counters } = declareCounters({ relay })
    await using mesh = await openTestMesh({ profile: 'lan' })
    const a = await mesh.startActor('a', { modules: [counters] })
    const stop = play(mesh, (key) => counters.get(key).run(relay))
    await untilShared(a, await mesh.startActor('b', { modules: [counters] }))
    await a.leave()
    expect(await stop()).toEqual([])
  })

  test.for([0, 2_500])(
    'running calls finish, although their closing shards call each other after %i ms',
    async (ms) => {
      const { promise: gate, resolve } = Promise.withResolvers<void>()
      const names = Array.from({ length: 2_000 }, (_, number) => `${number}`)
      const byShard = Map.groupBy(names, shardOf)
      // Shard 0 calls itself, and the others form a ring.
      const targets = [0, 2, 3, 4, 1]
      async function relay({ key }: Counter): Promise<number> {
        await gate
        return await counters.get(byShard.get(targets[shardOf(key)]!)![1]!).run(add)
      }
      const { counters, witness } = declareCounters({ relay })
      using clock = fakeClock({ mesh: true })
      await using mesh = await openTestMesh({ profile: 'lan' })
      const a = await mesh.startActor('a', { modules: [counters] })
      const counts = mesh.act(() =>
        Promise.all(targets.map((shard) => counters.get(byShard.get(shard)![0]!).run(relay))),
      )
      await eventually('all calls run', () => witness.open.size === targets.length)
      await mesh.startActor('b', { modules: [counters] })
      const left = a.leave()
      await eventually('their shards close', async () => {
        const { closing } = await ask(a.portal, KEYS_ROUTES, `${witness.name}#add`, -1)
        return targets.every((shard) => closing.includes(shard))
      })
      await clock.advance(ms)
      resolve()
      expect(await counts).toEqual(targets.map(() => 1))
      await left
    },
  )

  test("a key's work ends before it opens elsewhere, where it goes on without a call", async () => {
    const order: string[] = []
    function onOpen({ context }: Counter): void {
      const { name } = currentActor()
      order.push(`opens at ${name}`)
      context.nursery.start(() =>
        sleep(Infinity).finally(() => shield(1_000, () => sleep(50).then(() => void order.push(`ends at ${name}`)))),
      )
    }
    const { counters } = declareCounters({}, { onOpen })
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    const { token } = await mesh.act(() => counters.get('one').run(look))
    await mesh.startActor('b', { modules: [counters] })
    await a.leave()
    expect(order).toEqual(['opens at a', 'ends at a', 'opens at b'])
    expect((await mesh.act(() => counters.get('one').run(look))).token > token).toBe(true)
  })

  test('closed keys move too, also more than fit into one answer, and stay closed', async () => {
    const big = 'x'.repeat(200_000)
    const size = (state: unknown) => (state as string).length
    const { counters } = declareCounters(
      { size },
      { idleMs: 1, open: (_key, handed) => (handed ?? '') as never, close: () => big as never },
    )
    await using mesh = await openTestMesh({ profile: 'lan' })
    const a = await mesh.startActor('a', { modules: [counters] })
    const sizes = () => mesh.act(() => Promise.all(KEYS.map((key) => counters.get(key).run(size))))
    await sizes()
    await eventually('all have closed', async () => (await statsOf(a)).openKeys === 0)
    const b = await mesh.startActor('b', { modules: [counters] })
    await a.leave()
    expect(await statsOf(b)).toMatchObject({ shards: 128, openKeys: 0, closedKeys: KEYS.length, moves: 128, losses: 0 })
    expect(await sizes()).toEqual(KEYS.map(() => big.length))
  })

  test('a stream throws KEY_MOVED, also if its reader is stuck or its function ignores the cancel', async () => {
    const lines = captureLogs()
    let ended = 0
    async function* flood() {
      try {
        for (;;) yield 'x'.repeat(10_000)
      } finally {
        ended++
      }
    }
    async function* deaf({ events }: Counter) {
      yield 0
      await once(events, 'never')
    }
    const { counters } = declareCounters({ flood, deaf })
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    const streams = await mesh.act(() => [
      counters.get('one').run(watch),
      counters.get('one').run(flood),
      counters.get('one').run(deaf),
    ])
    await Promise.all(streams.map((stream) => stream.next()))
    await mesh.startActor('b', { modules: [counters] })
    await a.leave()
    expect(ended).toBe(1)
    for (const stream of streams)
      expect(await failureOf(Array.fromAsync<unknown>(stream))).toMatchObject({ code: 'KEY_MOVED' })
    expect(lines).toEqual([expect.stringContaining('currentSignal()')])
  })

  test('a stream with retry starts again at each new owner', async () => {
    const { counters } = declareCounters()
    await using mesh = await openTestMesh()
    let owner = await mesh.startActor('0', { modules: [counters] })
    await using stream = await mesh.act(() => counters.get('one').with({ retry: 'idempotent' }).run(watch))
    expect((await stream.next()).value).toBe(0)
    for (let count = 1; count <= 4; count++) {
      const next = await mesh.startActor(`${count}`, { modules: [counters] })
      await owner.leave()
      owner = next
      expect((await stream.next()).value).toBe(count - 1)
      await mesh.act(() => counters.get('one').run(add))
      expect((await stream.next()).value).toBe(count)
    }
  })

  test('a call that runs for over 5 s throws KEY_MOVED, and those behind it run at the next owner', async () => {
    const { counters, witness } = declareCounters()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    await mesh.act(() => counters.get('one').run(add))
    const stuck = failureOf(mesh.act(() => counters.get('one').run(hang)))
    const behind = mesh.act(() => counters.get('one').run(add))
    await mesh.startActor('b', { modules: [counters] })
    const left = a.leave()
    await advanceUntil(clock, 'it has moved', () => witness.open.get('one') === 'b')
    await left
    expect(await stuck).toMatchObject({ code: 'KEY_MOVED', message: expect.stringContaining('may have run') })
    expect(await behind).toBe(2)
  })

  test('a task that ignores its cancel costs no state in a drain', async () => {
    const lines = captureLogs()
    const { promise: stubborn, resolve } = Promise.withResolvers<void>()
    const onOpen = ({ key, context }: Counter) => key === 'key-0' && context.nursery.start(() => stubborn)
    const { counters } = declareCounters({}, { onOpen })
    await using mesh = await openTestMesh()
    using _release = { [Symbol.dispose]: resolve }
    const a = await mesh.startActor('a', { modules: [counters], drainMs: deadline(1_000) })
    await addAll(mesh, counters)
    const b = await mesh.startActor('b', { modules: [counters] })
    const left = a.leave()
    await eventually('b has all shards', async () => (await statsOf(b)).shards === 128)
    resolve()
    await left
    expect(await lookAll(mesh, counters)).toMatchObject(KEYS.map(() => ({ count: 1, lostAt: undefined })))
    expect(lines).toContainEqual(expect.stringMatching(/'key-0'.*ignores the cancel/))
  })

  test('a close that hangs costs only its own state in a drain', async () => {
    const lines = captureLogs()
    let isStuck = true
    const close = ({ key, count }: Counter) => (key === 'key-0' && isStuck ? hang().then(() => count) : count)
    const { counters } = declareCounters({}, { close })
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters], drainMs: 4_000 })
    await addAll(mesh, counters)
    await mesh.startActor('b', { modules: [counters] })
    await a.leave()
    isStuck = false
    expect(await addAll(mesh, counters)).toEqual(KEYS.map((key) => (key === 'key-0' ? 1 : 2)))
    expect(lines).toEqual([expect.stringMatching(/ERROR.*'key-0'.*drain time/)])
  })

  test('the last owner ends its streams, closes its keys and says how many end', async () => {
    const lines = captureLogs()
    const { counters, witness } = declareCounters()
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    await addAll(mesh, counters)
    const stream = await mesh.act(() => counters.get('key-0').run(watch))
    await stream.next()
    await a.leave()
    expect(await failureOf(stream.next())).toMatchObject({ code: 'KEY_MOVED' })
    expect([witness.open.size, lines]).toEqual([0, [expect.stringContaining(`${KEYS.length} keys`)]])
  })

  test('an owner that returns under its name gets the same keys', async () => {
    const { counters } = declareCounters()
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    const owners = async () => {
      const b = await mesh.startActor('b', { modules: [counters] })
      await untilShared(a, b)
      const seen = await lookAll(mesh, counters)
      await b.leave()
      return seen.map(({ owner }) => owner)
    }
    expect(await owners()).toEqual(await owners())
  })
})

describe('with migrations', () => {
  test('a rollout migrates each state once, and older code gets keys only when no other is left', async () => {
    const lines = captureLogs()
    const old = declareCounters({}, { name: 'versioned' }).counters
    const upgraded = declareCounters({}, { name: 'versioned', migrations: [(count: number) => count * 100] }).counters
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [old] })
    await addAll(mesh, old)
    const b = await mesh.startActor('b', { modules: [upgraded] })
    await a.leave()
    const c = await mesh.startActor('c', { modules: [old] })
    const d = await mesh.startActor('d', { modules: [upgraded] })
    await untilShared(b, d)
    await b.leave()
    expect(await lookAll(mesh, old)).toMatchObject(KEYS.map(() => ({ count: 100, owner: 'd', lostAt: undefined })))
    expect([(await statsOf(c)).shards, lines]).toEqual([0, []])
    await d.leave()
    expect(await lookAll(mesh, old)).toMatchObject(
      KEYS.map(() => ({ count: 0, owner: 'c', lostAt: expect.any(Number) })),
    )
    expect(lines[0]).toMatch(/ERROR.*migrations/)
  })

  test('one that throws is logged, and open gets lostAt', async () => {
    const lines = captureLogs()
    const old = declareCounters({}, { name: 'failing' }).counters
    const upgraded = declareCounters({}, { name: 'failing', migrations: [() => JSON.parse('{')] }).counters
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [old] })
    await mesh.act(() => old.get('one').run(add))
    await mesh.startActor('b', { modules: [upgraded] })
    await a.leave()
    expect(await mesh.act(() => old.get('one').run(look))).toMatchObject({ count: 0, lostAt: expect.any(Number) })
    expect(lines).toEqual([expect.stringMatching(/ERROR.*migration.*'one'/)])
  })
})

describe('when an owner is lost', () => {
  test('a crash loses only its keys, and tells open, its calls and its streams', async () => {
    const { counters } = declareCounters()
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    await untilShared(a, await mesh.startActor('b', { modules: [counters] }))
    await addAll(mesh, counters)
    const before = await lookAll(mesh, counters)
    const key = counters.get(KEYS[before.findIndex(({ owner }) => owner === 'a')]!)
    const stream = await mesh.act(() => key.run(watch))
    await stream.next()
    const stuck = failureOf(mesh.act(() => key.run(hang)))
    const repeated = mesh.act(() => key.with({ retry: 'idempotent' }).run(look))
    await eventually('the calls have arrived', async () => (await a.portal.stats()).served.inFlight === 3)
    await a.die()
    expect([await stuck, await failureOf(stream.next())]).toMatchObject([
      { code: 'ACTOR_DIED' },
      { code: 'ACTOR_DIED' },
    ])
    expect(await repeated).toMatchObject({ owner: 'b' })
    const lost = { count: 0, lostAt: expect.any(Number) }
    expect(await lookAll(mesh, counters)).toMatchObject(
      before.map(({ owner }) => (owner === 'a' ? lost : { count: 1, lostAt: undefined })),
    )
  })

  test('a partition opens no key twice, and the old state does not return', async () => {
    captureLogs()
    const { counters, witness } = declareCounters()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    const b = await mesh.startActor('b', { modules: [counters] })
    await untilShared(a, b)
    await addAll(mesh, counters)
    await addAll(mesh, counters)
    const before = await lookAll(mesh, counters)
    const stream = await a.act(() => counters.get(KEYS[before.findIndex(({ owner }) => owner === 'a')]!).run(watch))
    await stream.next()
    {
      using _partition = cutOff(a)
      await advanceUntil(clock, 'b has all shards', async () => (await statsOf(b)).shards === 128)
      expect(await failureOf(stream.next())).toMatchObject({ code: 'KEY_MOVED' })
      await addAll(mesh, counters)
    }
    await advanceUntil(clock, 'a has shards again', async () => (await statsOf(a)).shards > 0)
    await untilShared(a, b)
    const lost = { count: 1, owner: 'a', lostAt: expect.any(Number) }
    expect(await lookAll(a, counters)).toMatchObject(
      before.map(({ owner }) => (owner === 'a' ? lost : { count: 3, lostAt: undefined })),
    )
    expect(witness.twice).toEqual([])
  })

  test('an owner that leaves while there is no arbiter leaves its state to the next, which gets lostAt', async () => {
    captureLogs()
    const { counters } = declareCounters()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'keys', arbiter: { quorum: ['test'] }, profile: 'lan' })
    const a = await mesh.startActor('a', { modules: [counters], drainMs: deadline(2_000) })
    const b = await mesh.startActor('b', { modules: [counters] })
    await untilShared(a, b)
    await addAll(b, counters)
    const before = await lookAll(b, counters)
    {
      using _partition = cutOff(a, b)
      a.leave().catch(() => {})
      await eventually('a has left', async () => (await b.act(() => findActor('a'))) === undefined)
    }
    await advanceUntil(clock, 'b has all shards', async () => (await statsOf(b)).shards === 128)
    const moved = { count: 1, lostAt: expect.any(Number) }
    expect(await lookAll(b, counters)).toMatchObject(before.map(({ owner }) => (owner === 'a' ? moved : { count: 1 })))
  })

  test('an owner that regains a lapsed shard opens its keys with their state and lostAt', async () => {
    captureLogs()
    const { counters, witness } = declareCounters()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const a = await mesh.startActor('a', { modules: [counters] })
    await addAll(mesh, counters)
    {
      using _partition = cutOff(a)
      await advanceUntil(clock, 'its keys have closed', () => witness.open.size === 0)
      await clock.advance(10_000)
    }
    await advanceUntil(clock, 'they are open again', () => witness.open.size === KEYS.length)
    expect(await lookAll(a, counters)).toMatchObject(KEYS.map(() => ({ count: 1, lostAt: expect.any(Number) })))
  })
})
