import { describe, expect, test } from 'vitest'
import { issueGrant } from '../../../admin.ts'
import { currentDiscovery } from '../../../discovery/shell/discovery.ts'
import { joinGroup, openNursery } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { KEYS_ROUTES } from '../../../patterns/keys/kind/builtins.ts'
import { formerOwners, MAX_FORMER_KINDS } from '../../../patterns/keys/kind/former-owners.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { cutOff, fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { ownTwice } from './fixtures/own-twice.ts'
import { add, captureLogs, declareCounters, KEYS, look, untilShared } from './support/counters.ts'

expectNothingLeft()

const { counters, witness } = declareCounters()
const OWNS = { modules: [counters] }
const LOST = KEYS.map(() => ({ count: 0, lostAt: expect.any(Number) }))
const NEW = KEYS.map(() => ({ count: 0, lostAt: undefined }))
const TOLD_THE_SECOND_TIME = [undefined, expect.any(Number)].map((lostAt) => ({ count: 1, lostAt }))

const addAll = () => Promise.all(KEYS.map((key) => counters.get(key).run(add)))
const lookAll = () => Promise.all(KEYS.map((key) => counters.get(key).run(look)))

describe('open gets lostAt although no owner is left', () => {
  test.for(['die', 'leave'] as const)('after %s() of the only owner', async (end) => {
    captureLogs()
    await using mesh = await openTestMesh()
    const first = await mesh.startActor('owner', OWNS)
    await mesh.act(addAll)
    await first[end]()
    await mesh.startActor('owner', OWNS)
    expect(await mesh.act(lookAll)).toMatchObject(LOST)
  })

  test('at all new owners, after all have crashed together', async () => {
    await using mesh = await openTestMesh()
    const start = () => Promise.all(['a', 'b'].map((name) => mesh.startActor(name, OWNS)))
    const first = await start()
    await mesh.act(addAll)
    await Promise.all(first.map((owner) => owner.die()))
    await untilShared(...(await start()))
    expect(await mesh.act(lookAll)).toMatchObject(LOST)
  })

  test('after a cancel of the only owner, which is a child', async () => {
    await using mesh = await openTestMesh()
    expect(await mesh.act(ownTwice)).toMatchObject(TOLD_THE_SECOND_TIME)
  })

  test('after a cancel of the only owner, which is placed on a host that requires grants', async () => {
    await using mesh = await openTestMesh({ mesh: 'market' })
    const host = await mesh.startActor('host', { allowSpawn: true, grants: 'required' })
    const shop = await mesh.startActor('shop')
    await host.act(() => issueGrant({ to: shop.id, can: 'all, spawn' }))
    expect(await shop.act(() => ownTwice('host'))).toMatchObject(TOLD_THE_SECOND_TIME)
  })

  test("after a cancel of a child's child, before the root's record can arrive", async () => {
    await using mesh = await openTestMesh({ profile: 'wan' })
    const found = await mesh.act(() =>
      openNursery(async (nursery) => await (await nursery.runInActor('parent', ownTwice)).result()),
    )
    expect(found).toMatchObject(TOLD_THE_SECOND_TIME)
  })

  test('while the only other owner is silent, and not taken for dead', async () => {
    captureLogs()
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const paused = await mesh.startActor('paused', OWNS)
    await paused.act(addAll)
    await mesh.act(() => currentDiscovery().setPaused([paused.id]))
    using _partition = cutOff(paused)
    using _deaf = { [Symbol.dispose]: await paused.act(() => currentRuntime().network.refusePeers(() => true)) }
    await clock.advance(20_000)
    await mesh.act(() =>
      openNursery(async (nursery) => {
        const starting = nursery.startActor('heir', OWNS)
        await advanceUntil(clock, 'the heir has started', starting)
        const heir = await starting
        await advanceUntil(clock, 'it serves all shards', async () => {
          const { owners } = await ask(heir, KEYS_ROUTES, `${witness.name}#look`, -1)
          return owners.every((id) => id === heir.id)
        })
        expect(await lookAll()).toMatchObject(LOST)
        nursery.cancel()
      }),
    )
  })
})

describe('open gets no lostAt', () => {
  test('at first owners that start together, or one after another', async () => {
    await using mesh = await openTestMesh({ profile: 'lan' })
    const owners = await Promise.all(['a', 'b', 'c'].map((name) => mesh.startActor(name, OWNS)))
    expect(await mesh.act(lookAll)).toMatchObject(NEW)
    await untilShared(...owners, await mesh.startActor('d', OWNS))
    expect(await mesh.act(lookAll)).toMatchObject(NEW)
  })

  test('after the end of an owner of another kind, or of an actor that has only joined the group', async () => {
    const other = declareCounters()
    await using mesh = await openTestMesh()
    const first = await mesh.startActor('first', { modules: [other.counters] })
    await first.act(() => joinGroup(`keys:${witness.name}`))
    await first.die()
    await mesh.startActor('owner', OWNS)
    expect(await mesh.act(lookAll)).toMatchObject(NEW)
  })
})

test('a mesh remembers a bounded number of kinds, and then takes any kind for one of them', async () => {
  await using mesh = await openTestMesh()
  const known = await mesh.act(() => formerOwners.of(currentRuntime())!)
  known.add(Array.from({ length: MAX_FORMER_KINDS + 10 }, (_, hash) => hash))
  await mesh.startActor('owner', OWNS)
  expect(await mesh.act(lookAll)).toMatchObject(LOST)
  expect(known.hashes).toHaveLength(MAX_FORMER_KINDS)
})
