import { expect, test } from 'vitest'
import { findActors, InvalidArgument, joinGroup, moveOnAfter, openNursery, presence } from '../../../index.ts'
import { cutOff, fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { board, enter, online } from './fixtures/board.ts'
import { listAt, nextOf } from './support/watch.ts'

expectNothingLeft()

test('the first list has the entries of every actor, and each add is an entry of its own', async () => {
  await using mesh = await openTestMesh()
  const [a, b] = [await mesh.startActor('a'), await mesh.startActor('b')]
  await a.act(() => online.add('ada', 'left'))
  const right = await b.act(() => online.add('ada', 'right'))
  const late = await mesh.startActor('late')
  await eventually('the groups are known', () =>
    late.act(() => findActors({ where: { groups: ['greenroom:presence:online'] } }).length === 2),
  )
  expect(await listAt(late, online)).toEqual(['ada="left"', 'ada="right"'])
  right[Symbol.dispose]()
  right[Symbol.dispose]()
  await expect.poll(() => listAt(late, online)).toEqual(['ada="left"'])
  expect(await listAt(b, online)).toEqual(['ada="left"'])
})

test.each(['leave', 'die'] as const)('entries go with their actor after %s()', async (end) => {
  await using mesh = await openTestMesh()
  const server = await mesh.startActor('server')
  await mesh.act(async () => {
    const watch = online.watch()
    expect(await nextOf(watch)).toEqual({ added: [], removed: [] })
    await server.act(() => online.add('ada', 1))
    expect(await nextOf(watch)).toEqual({ added: ['ada=1'], removed: [] })
    await server[end]()
    expect(await nextOf(watch)).toEqual({ added: [], removed: ['ada=1'] })
  })
})

test("a child's entries are seen in another tree, and go with the child", async () => {
  await using mesh = await openTestMesh()
  const reader = await mesh.startActor('reader')
  await mesh.act(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('child', { modules: [board] })
      await child.run(enter, 'ada')
      await expect.poll(() => listAt(reader, online)).toEqual(['ada=1'])
      await child.cancelActor()
    }),
  )
  await expect.poll(() => listAt(reader, online)).toEqual([])
})

test('entries go in a partition, and return as they are by then', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const server = await mesh.startActor('server')
  const gone = await server.act(() => online.add('gone', 1))
  await server.act(() => online.add('stays', 1))
  const lists = (wanted: string) => async () => (await listAt(mesh, online)).join() === wanted
  await advanceUntil(clock, 'both are seen', lists('gone=1,stays=1'))
  {
    using _partition = cutOff(server)
    await advanceUntil(clock, 'they are hidden', lists(''))
    gone[Symbol.dispose]()
    await server.act(() => online.add('new', 1))
  }
  await advanceUntil(clock, 'they return', lists('new=1,stays=1'))
})

test('the first read waits for a source that is up, and then throws NOT_SYNCED with its name', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh({ profile: 'wan' })
  const server = await mesh.startActor('server')
  await server.act(() => online.add('ada', 1))
  await eventually('the group is known', () =>
    mesh.act(() => findActors({ where: { groups: ['greenroom:presence:online'] } }).length === 1),
  )
  {
    using _partition = cutOff(server)
    const failure = failureOf(listAt(mesh, online))
    await eventually('it waits', () => clock.pending > 0)
    await clock.advance(30_000)
    expect(await failure).toMatchObject({ code: 'NOT_SYNCED', message: expect.stringContaining('server') })
  }
  expect(await listAt(mesh, online)).toEqual(['ada=1'])
})

test('a stuck reader gets one merged change', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    const first = await online.add('first', 1)
    const watch = online.watch()
    await watch.next()
    for (let n = 0; n < 20_000; n++) (await online.add('brief', n))[Symbol.dispose]()
    first[Symbol.dispose]()
    await online.add('last', 1)
    expect(await nextOf(watch)).toEqual({ added: ['last=1'], removed: ['first=1'] })
  })
})

test('a watch goes on after a cancelled read, and ends while a read waits', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    const watch = online.watch()
    await watch.next()
    expect((await moveOnAfter(1, () => watch.next())).cancelled).toBe(true)
    await online.add('ada', 1)
    expect(await nextOf(watch)).toEqual({ added: ['ada=1'], removed: [] })
    const waiting = watch.next()
    await watch.return(undefined as never)
    expect(await waiting).toMatchObject({ done: true })
  })
})

test('a change to a given or a listed value changes no entry', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    const tabs = presence<{ bytes: Buffer }>('tabs')
    const value = { bytes: Buffer.from([1]) }
    const adding = tabs.add('ada', value)
    value.bytes[0] = 2
    await adding
    const [entry] = await tabs.list()
    entry!.value.bytes[0] = 3
    expect(await tabs.list()).toEqual([{ key: 'ada', value: { bytes: Buffer.from([1]) } }])
  })
})

test('refuses invalid names, keys and values, and a use outside an actor', async () => {
  for (const name of ['', 'a#b', 'x'.repeat(101), 7]) expect(() => presence(name as string)).toThrow(InvalidArgument)
  await expect(online.list()).rejects.toMatchObject({ code: 'NO_ACTOR' })
  for (const key of ['', 'x'.repeat(1_025), 7])
    await expect(online.add(key as string, 1)).rejects.toThrow(InvalidArgument)
  await expect(online.add('ada', { close: () => {} })).rejects.toThrow(/value\.close/)
  await expect(online.add('ada', 'x'.repeat(65_536))).rejects.toMatchObject({ limit: 'MAX_LIVE_VALUE_BYTES' })
})

test('an actor adds 100,000 entries and no more, and another lists them all', async () => {
  await using mesh = await openTestMesh()
  const server = await mesh.startActor('server')
  await server.act(async () => {
    const first = await online.add('first', 0)
    for (let n = 1; n < 100_000; n++) await online.add(`user-${n}`, 'x'.repeat(150))
    await expect(online.add('more', 0)).rejects.toMatchObject({ limit: 'MAX_LIVE_ENTRIES' })
    first[Symbol.dispose]()
    await online.add('more', 0)
  })
  await eventually('all are listed', async () => (await mesh.act(() => online.list())).length === 100_000)
})

test('a name takes a group at its first add, and an actor uses at most 256 names', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    const groups = Array.from({ length: 16 }, (_, n) => joinGroup(`group-${n}`))
    await expect(online.add('ada', 1)).rejects.toMatchObject({ limit: 'MAX_GROUPS' })
    groups[0]!.leave()
    await online.add('ada', 1)
    expect(await online.list()).toHaveLength(1)
    for (let n = 1; n < 256; n++) await presence(`room-${n}`).list()
    await expect(presence('more').list()).rejects.toMatchObject({ limit: 'MAX_LIVE_NAMES' })
  })
})
