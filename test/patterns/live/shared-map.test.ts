import { expect, test, vi } from 'vitest'
import { findActors, LimitExceeded, openNursery } from '../../../index.ts'
import { cutOff, fakeClock, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { board, flags, getFlag, setFlag } from './fixtures/board.ts'
import { listAt, nextOf } from './support/watch.ts'

expectNothingLeft()

async function startKeepers<const Names extends string[]>(
  mesh: TestMesh,
  ...names: Names
): Promise<{ [Index in keyof Names]: TestActor }> {
  const keepers: TestActor[] = []
  for (const name of names) keepers.push(await mesh.startActor(name, { modules: [flags] }))
  return keepers as { [Index in keyof Names]: TestActor }
}

test('every keeper has a write when it resolves, and a mirror reads its own', async () => {
  await using mesh = await openTestMesh()
  const keepers = await startKeepers(mesh, 'a', 'b', 'c')
  for (const [n, writer] of [mesh, ...keepers].entries()) {
    await writer.act(() => flags.set('beta', n))
    for (const reader of [writer, ...keepers]) expect(await reader.act(() => flags.get('beta'))).toBe(n)
    await writer.act(() => flags.delete('beta'))
    for (const reader of [writer, ...keepers]) expect(await listAt(reader, flags)).toEqual([])
  }
})

test.each(['keeper', 'mirror'])('a %s applies many unawaited writes in their order', async (role) => {
  await using mesh = await openTestMesh()
  const [keeper] = await startKeepers(mesh, 'a', 'b')
  const writer = role === 'keeper' ? keeper : mesh
  await writer.act(() => Promise.all(Array.from({ length: 500 }, (_, n) => flags.set(`key-${n % 2}`, n))))
  expect(await listAt(writer, flags)).toEqual(['key-0=498', 'key-1=499'])
})

test('a watch yields everything, and then a new value with the one that it replaces', async () => {
  await using mesh = await openTestMesh()
  const [keeper] = await startKeepers(mesh, 'a')
  await keeper.act(() => flags.set('theme', 'old'))
  await mesh.act(async () => {
    const watch = flags.watch()
    expect(await nextOf(watch)).toEqual({ added: ['theme="old"'], removed: [] })
    for (const value of ['brief', 'new']) await flags.set('theme', value)
    expect(await nextOf(watch)).toEqual({ added: ['theme="new"'], removed: ['theme="old"'] })
    await keeper.act(() => flags.delete('theme'))
    expect(await nextOf(watch)).toEqual({ added: [], removed: ['theme="new"'] })
  })
})

test('a write survives the crash of its keeper, and a mirror goes on with another', async () => {
  await using mesh = await openTestMesh()
  const [a] = await startKeepers(mesh, 'a')
  await mesh.act(() => flags.set('early', 1))
  await startKeepers(mesh, 'b')
  await mesh.act(() => flags.set('late', 1))
  await a.die()
  await mesh.act(() => flags.set('after', 1))
  expect(await listAt(mesh, flags)).toEqual(['after=1', 'early=1', 'late=1'])
})

test('a rollout of all keepers loses no entry and fails no write', async () => {
  await using mesh = await openTestMesh()
  let [old] = await startKeepers(mesh, 'keeper')
  const state = { written: 0, isRolling: true }
  const writing = mesh.act(async () => {
    while (state.isRolling) {
      await flags.set(`key-${state.written++}`, 1)
      await new Promise(setImmediate)
    }
  })
  for (let round = 0; round < 3; round++) {
    const [next] = await startKeepers(mesh, 'keeper')
    await old.leave()
    old = next
  }
  state.isRolling = false
  await writing
  expect(await listAt(old, flags)).toHaveLength(state.written)
})

test('a key that was deleted during a partition stays deleted, and the writes of both sides meet', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const [a, b, c] = await startKeepers(mesh, 'a', 'b', 'c')
  for (const key of ['beta', 'theme']) await a.act(() => flags.set(key, 'old'))
  {
    using _partition = cutOff(c)
    const deleting = a.act(() => flags.delete('beta'))
    expect(await advanceUntil(clock, 'two keepers are enough', deleting)).toBeGreaterThanOrEqual(1_000)
    await deleting
    await advanceUntil(clock, 'c is alone', () => c.act(() => findActors().length === 1))
    await b.act(() => flags.set('theme', 'new'))
    const failure = failureOf(c.act(() => flags.set('lone', 1)))
    await advanceUntil(clock, 'the lone keeper gives up', failure)
    expect(await failure).toMatchObject({ code: 'NOT_DELIVERED' })
    expect(await c.act(() => flags.get('beta'))).toBe('old')
  }
  await advanceUntil(clock, 'all agree', async () => {
    const lists = await Promise.all([a, b, c].map((keeper) => listAt(keeper, flags)))
    return lists.every((list) => list.join() === 'lone=1,theme="new"')
  })
})

test('a write replaces one whose clock was a day ahead', async () => {
  await using mesh = await openTestMesh()
  const [a, b] = await startKeepers(mesh, 'a', 'b')
  const { HybridClock, stampOf } = await import('../../../node/history/hybrid-clock.ts')
  using _ahead = vi.spyOn(HybridClock.prototype, 'next').mockReturnValueOnce(stampOf(Date.now() + 86_400_000))
  await a.act(() => flags.set('theme', 'ahead'))
  await b.act(() => flags.set('theme', 'later'))
  expect(await listAt(a, flags)).toEqual(['theme="later"'])
})

test('without a keeper, reads and writes throw NO_MEMBER', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const failures = [failureOf(mesh.act(() => flags.get('beta'))), failureOf(mesh.act(() => flags.set('beta', 1)))]
  await eventually('both wait', () => clock.pending === 2)
  await clock.advance(10_000)
  expect(await Promise.all(failures)).toMatchObject([{ code: 'NO_MEMBER' }, { code: 'NO_MEMBER' }])
})

test.each(['leave', 'die'] as const)('a mirror does not answer from a map that is gone: %s', async (end) => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  const [a] = await startKeepers(mesh, 'a')
  await mesh.act(() => flags.set('old', 1))
  await a[end]()
  await eventually('the keeper is down', async () => (await mesh.act(() => findActors('a'))).length === 0)
  const failures = [failureOf(mesh.act(() => flags.get('old'))), failureOf(mesh.act(() => flags.list()))]
  const errors = Promise.all(failures)
  await Promise.race([errors, eventually('both wait', () => clock.pending === 2)])
  await clock.advance(10_000)
  expect(await errors).toMatchObject([{ code: 'NO_MEMBER' }, { code: 'NO_MEMBER' }])
  await startKeepers(mesh, 'b')
  expect(await listAt(mesh, flags)).toEqual([])
})

test('the last keeper warns that the map ends, and a mirror then follows the next one', async () => {
  await using mesh = await openTestMesh()
  const [a] = await startKeepers(mesh, 'a')
  await mesh.act(() => flags.set('old', 1))
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await a.leave()
  expect(stderr.mock.calls.join()).toContain("the map 'flags' ends")
  await startKeepers(mesh, 'b')
  await mesh.act(() => flags.set('new', 1))
  expect(await listAt(mesh, flags)).toEqual(['new=1'])
})

test('a child keeps a map that is in its modules', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('child', { modules: [board, flags] })
      await child.run(setFlag, 'beta', 1)
      expect(await flags.get('beta')).toBe(1)
      await flags.set('beta', 2)
      expect(await child.run(getFlag, 'beta')).toBe(2)
      await child.cancelActor()
    }),
  )
})

test('a full map refuses a write that adds bytes, and takes one that replaces as many', async () => {
  await using mesh = await openTestMesh()
  const [keeper] = await startKeepers(mesh, 'a')
  const value = new Uint8Array(65_520)
  await keeper.act(() => Promise.all(Array.from({ length: 256 }, (_, n) => flags.set(`${n}`, value))))
  const failure = await failureOf(mesh.act(() => flags.set('more', value)))
  expect(failure).toBeInstanceOf(LimitExceeded)
  expect(failure).toMatchObject({ limit: 'MAX_LIVE_BYTES' })
  await mesh.act(() => flags.set('0', value))
  expect(await mesh.act(() => flags.list())).toHaveLength(256)
})
