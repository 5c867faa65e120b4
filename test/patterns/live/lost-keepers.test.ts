// What the mirrors of a map know and tell, once the keepers that they have followed are gone.
import { expect, test } from 'vitest'
import { issueGrant } from '../../../admin.ts'
import { findActors, openNursery, waitForActor } from '../../../index.ts'
import { cutOff, type FakeClock, fakeClock, openTestMesh, type TestActor } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { board, flags, getFlag } from './fixtures/board.ts'
import { listAt, nextOf } from './support/watch.ts'

expectNothingLeft()

const KEEPS = { modules: [flags] }
const GUARDS = { modules: [flags], grants: 'required' } as const
const BOTH_RIGHTS = 'publish flags, subscribe flags'

type Actor = Pick<TestActor, 'act'>

/** Advances the clock slowly, because a feed is opened again only after a real delay. */
async function settled<T>(clock: FakeClock, work: Promise<T>): Promise<T> {
  let isSettled = false
  void Promise.allSettled([work]).then(() => {
    isSettled = true
  })
  const step = async (): Promise<boolean> => {
    await clock.advance(50)
    return isSettled
  }
  await eventually('the work ends', step, 20_000)
  return await work
}

/** Returns the entries of all lists on the way. */
async function untilListed(clock: FakeClock, reader: Actor, wanted: string): Promise<string[]> {
  const keys: string[] = []
  await eventually(`the list is '${wanted}'`, async () => {
    const list = await settled(clock, listAt(reader, flags))
    keys.push(...list)
    return list.join() === wanted
  })
  return keys
}

async function grant(by: TestActor, to: TestActor, can: string): Promise<void> {
  await by.act(() => issueGrant({ to: to.id, can }))
}

/** Cuts off a keeper that has `ban` and `theme`. The writer then replaces `theme` and deletes `ban`. */
async function deleteWithout(clock: FakeClock, stale: TestActor, writer: TestActor): Promise<Disposable> {
  for (const key of ['ban', 'theme']) await writer.act(() => flags.set(key, 'old'))
  await untilListed(clock, stale, 'ban="old",theme="old"')
  const partition = cutOff(stale)
  await advanceUntil(clock, 'the keeper is alone', () => stale.act(() => findActors().length === 1))
  await advanceUntil(clock, 'the keeper is down', () => writer.act(() => findActors(stale.name).length === 0))
  const writing = writer.act(async () => {
    await flags.set('theme', 'new')
    await flags.delete('ban')
  })
  await settled(clock, writing)
  return partition
}

/** Reads as soon as the actor sees the keeper `c` again. */
async function listAfterHeal(reader: Actor): Promise<string[]> {
  await reader.act(() => waitForActor('c'))
  return await listAt(reader, flags)
}

test.each(['leave', 'die'] as const)('a delete outlives all keepers that have seen it: %s', async (end) => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const keepers = [await mesh.startActor('a', KEEPS), await mesh.startActor('b', KEEPS)]
  const c = await mesh.startActor('c', KEEPS)
  const writer = await mesh.startActor('writer')
  const newcomers = [mesh, await mesh.startActor('x'), await mesh.startActor('y')]
  {
    using _partition = await deleteWithout(clock, c, writer)
    for (const keeper of keepers) await settled(clock, keeper[end]())
  }
  const lists = await settled(clock, Promise.all([writer, ...newcomers].map(listAfterHeal)))
  // The new theme has ended with its keepers, but nobody has deleted that key.
  for (const list of [...lists, await listAt(c, flags)]) expect(list).toEqual(['theme="old"'])
})

test('a mirror that has only read a delete tells new keepers, which then never show the key', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const [a, c] = [await mesh.startActor('a', KEEPS), await mesh.startActor('c', KEEPS)]
  using _partition = await deleteWithout(clock, c, a)
  await untilListed(clock, mesh, 'theme="new"')
  await settled(clock, a.leave())
  // These reach both sides, while the mirror still cannot reach the old keeper.
  for (const name of ['d', 'e']) {
    const keeper = await settled(clock, mesh.startActor(name, KEEPS))
    expect(await untilListed(clock, keeper, 'theme="old"')).not.toContain('ban="old"')
  }
  await untilListed(clock, c, 'theme="old"')
  const setting = c.act(() => flags.set('ban', 'again'))
  await settled(clock, setting)
  await untilListed(clock, mesh, 'ban="again",theme="old"')
})

test('keepers that start empty in a partition pass on what a mirror has told them', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const [a, c] = [await mesh.startActor('a', KEEPS), await mesh.startActor('c', KEEPS)]
  const writer = await mesh.startActor('writer')
  using partition = await deleteWithout(clock, c, writer)
  await settled(clock, a.die())
  // Children stay on their root's side.
  const playing = mesh.act(() =>
    openNursery(async (nursery) => {
      const first = await nursery.startActor('first', { modules: [board, flags] })
      await eventually('the mirror has told it', async () => (await listAt(writer, flags)).length === 0)
      await writer.leave()
      const second = await nursery.startActor('second', { modules: [board, flags] })
      await first.cancelActor()
      partition[Symbol.dispose]()
      await eventually('it has the old copy', () => second.run(getFlag, 'theme'), 20_000)
      expect(await second.run(getFlag, 'ban')).toBeUndefined()
      await second.cancelActor()
    }),
  )
  await settled(clock, playing)
})

test('a first read after a heal does not come from a keeper that has yet to catch up', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const readers: TestActor[] = []
  for (let n = 0; n < 6; n++) readers.push(await mesh.startActor(`reader-${n}`))
  const [a, c] = [await mesh.startActor('a', KEEPS), await mesh.startActor('c', KEEPS)]
  const partition = await deleteWithout(clock, c, a)
  partition[Symbol.dispose]()
  expect(await settled(clock, Promise.all(readers.map(listAfterHeal)))).toEqual(readers.map(() => ['theme="new"']))
})

test.each([
  [BOTH_RIGHTS, ['theme="old"']],
  ['subscribe flags', ['ban="old"', 'theme="old"']],
])('a mirror with "%s" never reads a deleted key, and leaves its keeper with %j', async (can, kept) => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const [a, c] = [await mesh.startActor('a', GUARDS), await mesh.startActor('c', GUARDS)]
  const mirror = await mesh.startActor('mirror')
  await Promise.all([grant(a, c, BOTH_RIGHTS), grant(c, a, BOTH_RIGHTS), grant(a, mirror, can), grant(c, mirror, can)])
  {
    using _partition = await deleteWithout(clock, c, a)
    await untilListed(clock, mirror, 'theme="new"')
    await settled(clock, a.leave())
  }
  expect(await settled(clock, listAfterHeal(mirror))).toEqual(['theme="old"'])
  expect(await listAt(c, flags)).toEqual(kept)
})

test('a keeper that may only subscribe deletes nothing through a mirror that may publish', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  using clock = fakeClock()
  const [guarded, mirror] = [await mesh.startActor('guarded', GUARDS), await mesh.startActor('mirror')]
  const other = await mesh.startActor('other', KEEPS)
  await grant(guarded, other, 'subscribe flags')
  await guarded.act(() => flags.set('ban', 1))
  await untilListed(clock, other, 'ban=1')
  const deleting = failureOf(other.act(() => flags.delete('ban')))
  await advanceUntil(clock, 'the delete is not confirmed', deleting)
  await grant(other, mirror, 'subscribe flags')
  await untilListed(clock, mirror, '')
  await grant(guarded, mirror, BOTH_RIGHTS)
  await other.leave()
  await eventually('the mirror writes', () => mirror.act(() => flags.set('theme', 1)).then(() => true))
  expect(await listAt(guarded, flags)).toEqual(['ban=1', 'theme=1'])
})

test('a watch throws NO_MEMBER, as a read does, when its map has had no keeper for 10 s', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const keeper = await mesh.startActor('a', KEEPS)
  await mesh.act(async () => {
    const watch = flags.watch()
    await watch.next()
    const failure = failureOf(watch.next())
    await keeper.die()
    await eventually('the watch waits for a keeper', () => clock.pending === 1)
    await clock.advance(10_000)
    expect(await failure).toMatchObject({ code: 'NO_MEMBER' })
  })
})

test('a watch goes on through a restart of the only keeper, and yields the lost entries as removed', async () => {
  await using mesh = await openTestMesh()
  const keeper = await mesh.startActor('a', KEEPS)
  await mesh.act(async () => {
    for (const value of [1, 2]) await flags.set('old', value)
    const watch = flags.watch()
    await watch.next()
    const next = nextOf(watch)
    await keeper.die()
    await mesh.startActor('a', KEEPS)
    expect(await next).toEqual({ added: [], removed: ['old=2'] })
    await flags.set('new', 1)
    expect(await nextOf(watch)).toEqual({ added: ['new=1'], removed: [] })
  })
})
