import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { groupMembers, joinMesh, openNursery, type Portal, service, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { SIGNAL_GRACE_MS } from '../../../nursery/runtime/stop-deadline.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { hold, open, shop, work } from './fixtures/shop.ts'
import { startReplica } from './support/replicas.ts'

useRuntimeDir()
expectNothingLeft()

const MESH = ['--mesh', 'market']
const shops = service('shop')

async function untilServing(portal: Portal): Promise<void> {
  await eventually(`${portal.name} has a call`, async () => (await portal.stats()).served.inFlight > 0)
}

async function untilGroupIsEmpty(): Promise<void> {
  await eventually('the group is empty', () => groupMembers('shop').length === 0)
}

test('replacing every replica under load fails no call and runs none twice', async () => {
  await using _mesh = await joinMesh({ mesh: 'market' })
  const old = await Promise.all([
    startReplica('root', 'a'),
    startReplica('child', 'b'),
    startReplica('embedded', 'c'),
    startReplica('child', 'd'),
  ])
  const load = { sent: 0, isOver: false, errors: [] as unknown[] }
  const calling = Array.from({ length: 16 }, async () => {
    while (!load.isOver) await shops.run(work, load.sent++).catch((error: unknown) => load.errors.push(error))
  })
  const fresh = await startReplica('root', 'fresh')
  try {
    for (const replica of old) {
      await replica.waitForLine('ran ')
      if (replica === old.at(-1)) await greenroom('drain', 'd', ...MESH)
      else replica.kill('SIGTERM')
      await replica.waitForExit()
    }
  } finally {
    load.isOver = true
    await Promise.all(calling)
  }
  fresh.kill('SIGTERM')
  const all = [...old, fresh]
  const codes = await Promise.all(all.map(async (one) => (await one.waitForExit()).code))
  expect(load.errors).toEqual([])
  expect(all.flatMap(({ stderr }) => stderr)).toEqual(QUIET)
  expect(codes).toEqual([143, 143, 0, 0, 143])
  const ran = all.flatMap(({ stdout }) => stdout.filter((line) => line.startsWith('ran ')))
  expect([ran.length, new Set(ran).size]).toEqual([load.sent, load.sent])
})

test('greenroom drain waits for the calls in flight, and is recorded as an act', async () => {
  await using _mesh = await joinMesh({ mesh: 'market' })
  const replica = await startReplica('root', 'a')
  const [call, portal] = [shops.run(hold), await waitForActor('a')]
  await untilServing(portal)
  const command = greenroom('drain', 'a', '--reason', 'upgrade', '--json', ...MESH)
  await untilGroupIsEmpty()
  await portal.run(open)
  expect(await call).toBe('a')
  expect(JSON.parse((await command).stdout)).toEqual({ name: 'a', id: portal.id, act: 'drain', reason: 'upgrade' })
  expect([await replica.waitForExit(), replica.stderr]).toEqual([{ code: 0, signal: null }, []])
  expect((await greenroom('events', ...MESH)).stdout).toMatch(/an observer, drains a \(\w+\), because: upgrade/)
})

test('greenroom drain fails if calls are cut off', async () => {
  await using _mesh = await joinMesh({ mesh: 'market' })
  const replica = await startReplica('root', 'a')
  const call = failureOf(shops.run(hold))
  await untilServing(await waitForActor('a'))
  const { stderr } = await greenroom('drain', 'a', '--within', '50ms', '--json', ...MESH)
  expect(JSON.parse(stderr)).toMatchObject({ error: { code: 'DRAIN_INCOMPLETE' } })
  expect(await call).toMatchObject({ cause: { code: 'CANCELLED' } })
  await replica.waitForLine('still running: shop#hold')
  await replica.waitForExit()
})

test('after SIGTERM to a root, a child, a whole tree or a host, calls outlast the grace period', async () => {
  await using _mesh = await joinMesh({ mesh: 'market', logLevel: 'error' })
  const roots = await Promise.all([
    startReplica('root', 'a'),
    startReplica('child', 'b'),
    startReplica('host', 'host'),
    startReplica('embedded-parent', 'c'),
  ])
  await waitForActor('host')
  await openNursery(
    async (nursery) => {
      const options = { modules: [shop], groups: ['shop'], drainMs: 60_000, restart: 'temporary' } as const
      const alone = await nursery.startActor('alone', options)
      const placed = await nursery.startActor('placed', { ...options, on: 'host' })
      const inTree = await waitForActor('b-child')
      const inService = await waitForActor('c-child')
      const portals = [await waitForActor('a'), inTree, inService, alone, placed]
      const calls = Promise.all(portals.map(({ id }) => shops.with({ where: (actor) => actor.id === id }).run(hold)))
      await Promise.all(portals.map(untilServing))
      for (const { pid } of [...roots, await readVitals(inTree), await readVitals(inService), await readVitals(alone)])
        process.kill(pid, 'SIGTERM')
      await untilGroupIsEmpty()
      await delay(SIGNAL_GRACE_MS + 200)
      for (const portal of portals) await portal.run(open)
      expect(await calls).toEqual(['a', 'b-child', 'c-child', 'alone', 'placed'])
    },
    { strategy: 'one-for-one' },
  )
  expect(await Promise.all(roots.map(async (root) => (await root.waitForExit()).code))).toEqual([143, 143, 143, 0])
})
