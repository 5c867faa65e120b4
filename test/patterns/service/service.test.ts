import { Readable } from 'node:stream'
import { beforeEach, describe, expect, expectTypeOf, test } from 'vitest'
import { currentActor, groupMembers, moveOnAfter, openNursery, service, type ServiceStream } from '../../../index.ts'
import { type PatternStats, readVitals } from '../../../observe.ts'
import { fakeClock, openTestMesh, type TestActor, type TestActorOptions } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { pop, tasks, sum as total } from '../pool/fixtures/tasks.ts'
import {
  echo,
  enter,
  hold,
  holdThenAsk,
  names,
  open,
  passOnRefusal,
  shop,
  state,
  sum,
  who,
  work,
} from './fixtures/shop.ts'

expectNothingLeft()
beforeEach(() => void Object.assign(state, { started: [], isOpen: false, streamsEnded: 0 }))

const shops = service('shop')
const REPLICA = { modules: [shop], groups: ['shop'] }
const DRAINS = { drainMs: 60_000 }

type Start = (name: string, options?: TestActorOptions) => Promise<TestActor>

function inMesh(body: (start: Start) => Promise<void>): () => Promise<void> {
  return async () => {
    await using mesh = await openTestMesh()
    const start: Start = async (name, options) => await mesh.startActor(name, { ...REPLICA, ...options })
    await mesh.act(async () => await body(start))
  }
}

async function times<T>(count: number, call: (i: number) => Promise<T>): Promise<T[]> {
  return await Promise.all(Array.from({ length: count }, async (_, i) => await call(i)))
}

async function figures(): Promise<PatternStats | undefined> {
  return (await readVitals()).patterns?.[0]
}

async function untilStarted(count: number): Promise<void> {
  await eventually(`${count} calls have started`, () => state.started.length === count)
}

describe('a service', () => {
  test(
    'spreads calls and streams, pins keys for all callers, and selects by tag or version',
    inMesh(async (start) => {
      const a = await start('a', { tags: ['eu'], version: '1' })
      await start('b', { version: '2' })
      const streamed = await times(8, async () => await Array.fromAsync(shops.run(names, 2)))
      expect(
        streamed
          .map((items) => items.join(''))
          .toSorted()
          .join(''),
      ).toBe('aaaaaaaabbbbbbbb')
      expect((await times(8, () => shops.run(who))).toSorted().join('')).toBe('aaaabbbb')
      expect(await figures()).toMatchObject({ kind: 'service', name: 'shop', members: 2, succeeded: 16, running: 0 })
      const owners = async (): Promise<string[]> => await times(40, (key) => shops.with({ key }).run(who))
      expect(new Set(await owners()).size).toBe(2)
      expect(await a.act(owners)).toEqual(await owners())
      const european = shops.with({ where: { tags: ['eu'] }, waitMs: 0 })
      expect(await times(4, () => european.run(who))).toEqual(['a', 'a', 'a', 'a'])
      expect(await times(2, () => service('shop', { where: { version: '2' } }).call('shop#who'))).toEqual(['b', 'b'])
      await a.act(() => currentActor().setTags([]))
      await eventually('the tag is gone', () => groupMembers('shop', { where: { tags: ['eu'] } }).length === 0)
      await expect(european.run(who)).rejects.toThrow("it has 2, but none matches where: { tags: [ 'eu' ] }")
      expect(await shops.run(sum, Readable.from([1, 2, 3]))).toBe(6)
    }),
  )

  test(
    'waits a bounded time for a member, and then names the group',
    inMesh(async (start) => {
      const impatient = shops.with({ waitMs: 10 })
      const noMember = { code: 'NO_MEMBER', message: expect.stringContaining("group 'shop'") as unknown }
      const source = Readable.from([1])
      expect(await failureOf(impatient.run(sum, source))).toMatchObject(noMember)
      expect(source.destroyed).toBe(true)
      expect(await failureOf(impatient.run(names, 1).next())).toMatchObject(noMember)
      await expect(shops.with({ timeoutMs: 10 }).run(who)).rejects.toThrow(/within 10 ms.*'shop'/)
      await expect(shops.with({ signal: AbortSignal.abort(new Error('enough')) }).run(who)).rejects.toThrow('enough')
      expect(await moveOnAfter(10, () => shops.run(who))).toMatchObject({ cancelled: true })
      await shops.run(names, 1).return()
      const cart = ['tea']
      const waiting = shops.run(echo<string[]>, cart)
      cart.pop()
      expect(await figures()).toMatchObject({ queued: 1, members: 0 })
      await start('late')
      expect(await waiting).toEqual(['tea'])
    }),
  )

  test(
    'avoids a member whose calls keep failing, and repeats none of them',
    inMesh(async (start) => {
      await start('good')
      await start('bad', { statespace: { fails: true } })
      const outcomes = await times(10, (i) => shops.run(work, i).catch(() => 'failed'))
      expect(outcomes.filter((one) => one === 'failed')).toHaveLength(5)
      expect(await figures()).toMatchObject({ avoided: 1, failed: 5, retried: 0 })
      expect(new Set(await times(10, (i) => shops.run(work, i)))).toEqual(new Set(['good']))
      expect(state.started).toHaveLength(20)
    }),
  )

  test(
    'sends a refused call or stream elsewhere, but not one that passes on a refusal',
    inMesh(async (start) => {
      await start('empty', { modules: [] })
      expect(await failureOf(shops.run(who))).toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
      await start('a')
      expect(new Set(await times(30, (key) => shops.with({ key, timeoutMs: 60_000 }).run(who)))).toEqual(new Set(['a']))
      const streamed = await times(20, async (key) => await Array.fromAsync(shops.with({ key }).run(names, 1)))
      expect(streamed.flat().join('')).toBe('a'.repeat(20))
      await start('b')
      expect(await failureOf(shops.run(passOnRefusal))).toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
      expect(state.started).toHaveLength(1)
    }),
  )

  test(
    'asks members that lack a function only once, and keeps calling their other functions',
    inMesh(async (start) => {
      await start('a', { modules: [shop, tasks] })
      for (const name of ['b', 'c']) await start(name)
      await eventually('all have joined', () => groupMembers('shop').length === 3)
      for (let key = 0; key < 60; key++) await shops.with({ key }).run(pop, [key])
      expect(await figures()).toMatchObject({ retried: 2, avoided: 0 })
      expect(await times(6, () => shops.run(total, Readable.from([1, 2])))).toEqual([3, 3, 3, 3, 3, 3])
      expect(new Set(await times(60, (key) => shops.with({ key }).run(who))).size).toBe(3)
    }),
  )

  test(
    'repeats a call whose member died only if it is idempotent',
    inMesh(async (start) => {
      const doomed = await start('doomed')
      const [once, again] = [failureOf(shops.run(hold)), shops.with({ retry: 'idempotent' }).run(hold)]
      await untilStarted(2)
      await start('heir')
      await doomed.die()
      open()
      expect(await once).toMatchObject({ code: 'ACTOR_DIED', mayHaveRun: true })
      expect(await again).toBe('heir')
      expect(state.started).toEqual(['doomed', 'doomed', 'heir'])
    }),
  )

  test(
    'ends the producer of a stream that is left or times out, and delivers items before an error',
    inMesh(async (start) => {
      await start('a')
      for await (const _ of shops.run(names, Infinity)) break
      expect(state.streamsEnded).toBe(1)
      const silent = shops.run(names, 0, 'hold')
      expectTypeOf(silent).toEqualTypeOf<ServiceStream<string>>()
      const pending = silent.next()
      await untilStarted(1)
      await silent.return()
      await silent.finished()
      expect([(await pending).done, state.streamsEnded]).toEqual([true, 2])
      const failing = shops.run(names, 2, 'fail')
      await expect(failing.finished()).rejects.toThrow('no more')
      expect(await times(2, async () => (await failing.next()).value)).toEqual(['a', 'a'])
      await expect(failing.next()).rejects.toThrow('no more')
      const hurried = shops.with({ timeoutMs: 50 })
      expect(await failureOf(Array.fromAsync(hurried.run(names, 1, 'hold')))).toMatchObject({
        code: 'DEADLINE_EXCEEDED',
      })
      expect(await failureOf(hurried.run(hold))).toMatchObject({ code: 'DEADLINE_EXCEEDED' })
      expect(await figures()).toMatchObject({ running: 0 })
    }),
  )

  test(
    'gives a retried call a new wait for a member',
    inMesh(async (start) => {
      using clock = fakeClock()
      const call = shops.with({ retry: 'idempotent', waitMs: 100 }).run(hold)
      const first = await start('a')
      await untilStarted(1)
      await clock.advance(200)
      await first.die()
      open()
      await start('b')
      expect(await call).toBe('b')
    }),
  )

  test(
    'ends a stream that has failed before its first item',
    inMesh(async () => {
      const stream = shops.with({ waitMs: 0 }).run(names, 1)
      expect(await failureOf(stream.next())).toMatchObject({ code: 'NO_MEMBER' })
      expect(await stream.next()).toEqual({ done: true, value: undefined })
    }),
  )

  test('rejects bad input', async () => {
    expect(() => service('')).toThrow('group')
    expect(() => shops.with({ key: {} as never })).toThrow('key must be a string, a number or a bigint')
    expect(() => shops.with({ waitMs: -1 })).toThrow('waitMs must be')
    expect(() => shops.with({ retry: 'idempotent' }).run(names, 1)).toThrow('a stream cannot be retried')
    expect(await failureOf(shops.run(who))).toMatchObject({ code: 'NO_ACTOR' })
  })
})

describe('a drain', () => {
  test(
    'leaves the groups for good, and finishes calls and streams',
    inMesh(async (start) => {
      const a = await start('a', DRAINS)
      const calls = Promise.all([shops.run(hold), a.portal.run(hold), Array.fromAsync(shops.run(names, 1, 'hold'))])
      await untilStarted(3)
      const left = a.leave()
      await eventually('it has left the group', () => groupMembers('shop').length === 0)
      await a.portal.run(enter, 'other')
      expect(await a.act(() => currentActor().groups)).toEqual([])
      expect(await readVitals(a.portal)).toMatchObject({ draining: true })
      open()
      expect(await calls).toEqual(['a', 'a', ['a', 'a']])
      await left
    }),
  )

  test(
    'ends under constant direct calls, by refusing them before they start',
    inMesh(async (start) => {
      const a = await start('a', DRAINS)
      const first = a.portal.run(names, Infinity)
      await first.next()
      const left = a.leave()
      const late = a.portal.run(hold)
      await untilStarted(1)
      await first.return()
      const refusal = await eventually('it refuses', () =>
        a.portal.run(who).then(
          () => false,
          (error: unknown) => error,
        ),
      )
      expect(refusal).toMatchObject({ cause: { code: 'DRAINING' } })
      open()
      expect(await late).toBe('a')
      await left
    }),
  )

  test(
    'is cut short by its time, and by a cancel',
    inMesh(async (start) => {
      const [a, b] = [await start('a', { drainMs: 20 }), await start('b', DRAINS)]
      const calls = times(2, () => failureOf(shops.run(hold)))
      await untilStarted(2)
      const draining = b.portal.drainActor()
      expect(await a.portal.drainActor()).toEqual({ complete: false })
      await b.portal.cancelActor()
      expect(await draining).toEqual({ complete: false })
      expect(await calls).toMatchObject([{ cause: { code: 'CANCELLED' } }, { cause: { code: 'CANCELLED' } }])
    }),
  )

  test(
    'keeps children in their groups until the calls of their parent have finished',
    inMesh(async (start) => {
      const front = await start('front', DRAINS)
      const nursery = failureOf(
        front.act(() => openNursery((one) => one.startActor('db', { ...REPLICA, groups: ['db'] }))),
      )
      await service('db').run(who)
      const call = shops.run(holdThenAsk, 'db')
      await untilStarted(1)
      const left = front.leave()
      await eventually('it has left the group', () => groupMembers('shop').length === 0)
      open()
      expect(await call).toBe('db')
      await Promise.all([left, nursery])
    }),
  )

  test(
    'of every replica under load fails no call and runs none twice',
    inMesh(async (start) => {
      const options = { ...DRAINS, statespace: { delayMs: 5 } }
      const root = await start('root', options)
      await openNursery(
        async (nursery) => {
          const child = await nursery.startActor('child', { ...REPLICA, ...options })
          const { id } = child
          const load = { sent: 0, isOver: false }
          const totals = new Set<number>()
          const calling = nursery.start(() =>
            times(12, async (i) => {
              while (!load.isOver) {
                await (i % 2 === 0 ? shops : shops.with({ key: load.sent })).run(work, load.sent++)
                if (i === 0) totals.add((await Array.fromAsync(shops.run(names, 3))).length)
                if (i === 1) totals.add(await shops.run(sum, Readable.from([1, 2])))
              }
            }),
          )
          await eventually('there is load', () => load.sent > 50)
          await root.leave()
          expect(await child.drainActor()).toEqual({ complete: true })
          await child.run(who)
          expect(child.id).not.toBe(id)
          load.isOver = true
          await calling.result()
          expect([...totals]).toEqual([3])
          expect([state.started.length, new Set(state.started).size]).toEqual([load.sent, load.sent])
          nursery.cancel()
        },
        { strategy: 'one-for-one' },
      )
    }),
  )
})
