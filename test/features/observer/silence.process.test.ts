import { expect, test, vi } from 'vitest'
import { cancelScope, invite, observeMesh } from '../../../index.ts'
import { banMember, issueGrant, machineId, revokeGrant, rotateSecret, unbanMember } from '../../../admin.ts'
import { discovery, type MeshObserver } from '../../../observe.ts'
import { delayInput } from '../../../node/network/libp2p-internals/transport-input.ts'
import { BASE_SCOPE, inherited } from '../../../node/scopes/cancel-scope.ts'
import { injectorOf } from '../../../features/chaos/feature.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { CANCEL_ACK_MS } from '../../../rpc/caller/pending-call.ts'
import { cutOff, fakeClock, openTestMesh, runChaos, type TestActor } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { within } from '../../support/within.ts'
import { observed, say } from '../../nursery/fixtures/observed.ts'
import { collect, countOf } from './support/collect.ts'

useRuntimeDir()
expectNothingLeft()

const STUDIO = { mesh: 'studio' }

/** An observer from outside, whose gate is this root. */
async function observeAt(root: TestActor): Promise<MeshObserver> {
  return await root.act(() => observeMesh(STUDIO))
}

/** Makes a root read nothing, as a frozen one. */
async function deafen(root: TestActor): Promise<Disposable> {
  const { network } = await root.act(currentRuntime)
  const undo: (() => void)[] = []
  const unwatch = network.eachConnection((connection) => void undo.push(delayInput(connection, Infinity)))
  return { [Symbol.dispose]: () => [unwatch, ...undo].forEach((step) => step()) }
}

test.each(['leave', 'die'] as const)('a follower gets each exit once when its gate is made to %s', async (end) => {
  await using mesh = await openTestMesh(STUDIO)
  const gate = await mesh.startActor('gate')
  const nursery = await holdNursery(gate)
  await using observer = await observeAt(gate)
  await using events = collect(observer.events({ recent: 1 }))
  await events.until('it follows', (all) => all.length > 0)
  await gate.act(() => nursery.startActor('child', { modules: [observed] }))
  await events.until('the child is up', (all) => countOf(all, 'up', 'child') > 0)
  await gate[end]()
  await mesh.startActor('late')
  await events.until(
    'the join and the last exit',
    (all) => countOf(all, 'up', 'late') * countOf(all, 'down', 'child') > 0,
  )
  const counts = ['up child', 'down child', 'down gate', 'up late'].map((one) => countOf(events.all, ...one.split(' ')))
  expect(counts).toEqual([1, 1, 1, 1])
})

test('a follower of one actor gets the first lines of a root that joins later', async () => {
  await using mesh = await openTestMesh({ ...STUDIO, logLevel: 'warn' })
  await using observer = await mesh.act(() => observeMesh(STUDIO))
  await using lines = collect(observer.logs({ actors: ['test', 'child'], recent: 0, follow: true }))
  await eventually('it follows', async () => (await mesh.act(currentRuntime)).observation.observers === 2)
  const late = await mesh.startActor('late')
  const nursery = await holdNursery(late)
  await late.act(async () => await (await nursery.startActor('child', { modules: [observed] })).run(say, 'warn', 'hi'))
  await lines.until('the line', (all) => all.length > 0)
  expect(lines.all).toMatchObject([{ text: 'hi' }])
})

test('a follower gets the lines that were written while its connection was broken, each once', async () => {
  await using mesh = await openTestMesh(STUDIO)
  const rita = await mesh.startActor('rita', { modules: [observed] })
  await rita.portal.run(say, 'warn', 'old')
  await rita.portal.run(say, 'warn', 'recent')
  await using observer = await mesh.act(() => observeMesh(STUDIO))
  await using lines = collect(observer.logs({ actors: ['rita'], recent: 1, follow: true }))
  await lines.until('the past line', (all) => all.length > 0)
  const { network } = await rita.act(currentRuntime)
  network.eachConnection((one) => {
    if (one.remotePeer.toString() === observer.self.id) one.abort(new Error('reset'))
  })()
  await rita.portal.run(say, 'warn', 'meanwhile')
  await lines.until('the missed line', (all) => all.length > 2)
  expect(lines.all).toMatchObject([{ text: 'recent' }, { type: 'silent' }, { text: 'meanwhile' }])
})

test('every request to a frozen root ends with its cancel, and is not reported as silence', async () => {
  await using mesh = await openTestMesh({ ...STUDIO, profile: 'wan' })
  const rita = await mesh.startActor('rita')
  const nursery = await holdNursery(rita)
  await rita.act(() => nursery.startActor('child', { modules: [observed] }))
  await using atRita = await observeAt(rita)
  await using elsewhere = await mesh.act(() => observeMesh(STUDIO))
  const child = (await atRita.members()).find(({ name }) => name === 'child')!
  await elsewhere.trees()
  using _frozen = await deafen(rita)
  const requests: Record<string, () => Promise<unknown>> = {
    observeMesh: () => observeMesh(STUDIO),
    members: () => atRita.members(),
    bans: () => atRita.bans(),
    events: () => atRita.events().next(),
    logs: () => elsewhere.logs({ timeoutMs: 60_000 }).next(),
    trees: () => elsewhere.trees({ timeoutMs: 60_000 }),
    setLogLevel: () => elsewhere.setLogLevel('warn'),
    kill: () => elsewhere.kill(child),
  }
  const outcomes = Object.entries(requests).map(async ([name, request]) => {
    let cancelledAt = 0
    const { cancelled } = await rita.act(() =>
      cancelScope(async (scope) => {
        setTimeout(() => {
          cancelledAt = performance.now()
          return scope.cancel()
        }, 200)
        await request()
      }),
    )
    return { name, cancelled, isPrompt: performance.now() - cancelledAt < CANCEL_ACK_MS }
  })
  expect(await within('the requests', Promise.all(outcomes))).toEqual(
    Object.keys(requests).map((name) => ({ name, cancelled: true, isPrompt: true })),
  )
})

test('a revocation names the roots that have confirmed, and the known ones if none answers', async () => {
  await using mesh = await openTestMesh(STUDIO)
  const inviter = await mesh.startActor('inviter')
  const laptop = await mesh.startActor('laptop', { join: await inviter.act(() => invite('studio')) })
  const { machine, first, second } = await laptop.act(async () => {
    const issue = async () => (await issueGrant({ to: await machineId(), can: 'see' })).id
    return { machine: inherited(BASE_SCOPE)!, first: await issue(), second: await issue() }
  })
  const outcome = await laptop.act(() => revokeGrant(first))
  expect(outcome.confirmed.map(({ name }) => name).sort()).toEqual(['inviter', 'laptop', 'test'])
  expect(outcome.unconfirmed).toEqual([])
  // The laptop's address book would lead it to this root.
  await laptop.act(() => banMember('test'))
  await laptop.leave()
  await inviter.die()
  const { confirmed, unconfirmed } = await machine.run(() => revokeGrant(second, STUDIO))
  expect(confirmed).toEqual([])
  expect(unconfirmed).toContainEqual(expect.objectContaining({ id: inviter.id }))
})

test('a rotation or a ban that reaches no root names those that it has lost', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh(STUDIO)
  const rita = await mesh.startActor('rita')
  await mesh.startActor('thief')
  using _partition = cutOff(rita)
  await clock.advance(30_000)
  expect(await rita.act(() => banMember('thief'))).toMatchObject({ confirmed: [], unconfirmed: ['test'] })
  expect(await rita.act(rotateSecret)).toMatchObject({ confirmed: [], unconfirmed: ['test'] })
})

test('a revocation, ban or rotation that a root confirms still names a remote root that was declared dead', async () => {
  using clock = fakeClock({ mesh: true })
  // Roots in memory are forgotten after three redials, which this profile spaces widely.
  await using mesh = await openTestMesh({ ...STUDIO, profile: 'lan' })
  const inviter = await mesh.startActor('inviter')
  const invitation = async () => ({ join: await inviter.act(() => invite('studio')) })
  const remote = await mesh.startActor('remote', await invitation())
  const retired = await mesh.startActor('retired', await invitation())
  const crashed = await mesh.startActor('crashed', await invitation())
  const thief = await mesh.startActor('thief', await invitation())
  const { id } = await inviter.act(async () => await issueGrant({ to: await machineId(), can: 'see' }))
  await retired.leave()
  await crashed.die()
  using _partition = cutOff(remote, thief)
  const rootsAt = async (root: Pick<TestActor, 'act'>) => (await root.act(() => discovery.snapshot())).counts.roots
  await advanceUntil(clock, 'the verdicts', async () => (await rootsAt(mesh)) + (await rootsAt(inviter)) === 4)
  expect(await inviter.act(() => banMember(thief.id))).toMatchObject({ unconfirmed: ['remote'] })
  const { confirmed, unconfirmed } = await inviter.act(() => revokeGrant(id))
  expect(confirmed.map(({ name }) => name).sort()).toEqual(['inviter', 'test'])
  expect(unconfirmed).toEqual([{ name: 'remote', id: remote.id }])
  await using observer = await observeAt(inviter)
  expect((await Array.fromAsync(observer.logs())).filter((line) => 'type' in line)).toMatchObject([
    { type: 'silent', actor: { name: 'remote' } },
  ])
  expect(await inviter.act(rotateSecret)).toMatchObject({ confirmed: ['test'], unconfirmed: ['remote'] })
  expect(await inviter.act(() => unbanMember(thief.id))).toMatchObject({ unconfirmed: ['remote'] })
})

test('a chaos fault that no root has applied counts as skipped', async () => {
  await using mesh = await openTestMesh(STUDIO)
  const rita = await mesh.startActor('rita')
  for (const root of [mesh, rita]) {
    const injector = await injectorOf(await root.act(currentRuntime))
    vi.spyOn(injector, 'disturbLinks').mockRejectedValue(new Error('it is out of order'))
  }
  const schedule = [{ atMs: 0, kind: 'partition', target: 'rita', forMs: 10 }] as const
  await expect(mesh.act(() => runChaos({ schedule }))).rejects.toMatchObject({
    code: 'CHAOS_FAILED',
    report: { results: [{ outcome: 'skipped', why: expect.stringContaining('out of order') }] },
  })
})
