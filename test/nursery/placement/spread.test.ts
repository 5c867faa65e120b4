import { expect, test } from 'vitest'
import { type ActorOptions, groupMembers, type Nursery, openNursery, service } from '../../../index.ts'
import { SPREAD_PAUSE_MS } from '../../../nursery/placement/spread.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { modules, swift } from './support/hosts.ts'

expectNothingLeft()

const ANYWHERE = { where: {} }
const REPLICA = { modules, on: ANYWHERE, groups: ['shop'], spread: 'hosts' } satisfies ActorOptions

const hostsOf = ({ report }: Nursery, prefix = 'shop'): string[] =>
  report.children
    .flatMap(({ name, hostingRoot }) => (name.startsWith(prefix) ? (hostingRoot?.name ?? '') : []))
    .toSorted()
const startReplicas = async (nursery: Nursery, count: number, options: ActorOptions = REPLICA) =>
  await Promise.all(Array.from({ length: count }, (_, i) => nursery.startActor(`shop-${i}`, options)))
const known = async (count: number) =>
  await eventually('the hosts are known', () => groupMembers('greenroom:hosts').length === count)

test('replicas that start at once go to different hosts, however busy those are', async () => {
  await using mesh = await openTestMesh()
  for (const name of ['alpha', 'beta']) await mesh.startActor(name, { allowSpawn: true })
  await mesh.act(async () => {
    await known(2)
    await openNursery(async (nursery) => {
      for (const name of ['x', 'y']) await nursery.startActor(name, { modules, on: 'beta' })
      await startReplicas(nursery, 2)
      expect(hostsOf(nursery)).toEqual(['alpha', 'beta'])
      nursery.cancel()
    })
  })
})

test("replicas fill a tag's values evenly, and then the hosts of each", async () => {
  await using mesh = await openTestMesh()
  for (const name of ['eu-1', 'eu-2', 'eu-3', 'us-1'])
    await mesh.startActor(name, { allowSpawn: true, tags: [`zone=${name.slice(0, 2)}`] })
  await mesh.act(async () => {
    await known(4)
    await openNursery(async (nursery) => {
      await startReplicas(nursery, 4, { ...REPLICA, spread: { tag: 'zone' } })
      const [first, second, ...rest] = hostsOf(nursery)
      expect(rest).toEqual(['us-1', 'us-1'])
      expect(first).not.toBe(second)
      nursery.cancel()
    })
  })
})

test('a replica moves to a host that comes back, and no call of the service fails', async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('alpha', { allowSpawn: true })
  await mesh.act(async () => {
    await known(1)
    await openNursery(async (nursery) => {
      await startReplicas(nursery, 2)
      expect(hostsOf(nursery)).toEqual(['alpha', 'alpha'])
      await mesh.startActor('beta', { allowSpawn: true })
      const shop = service('shop')
      const failures: unknown[] = []
      await eventually('one has moved', async () => {
        await shop.call('placed#whereAmI').catch((error: unknown) => failures.push(error))
        return hostsOf(nursery).join() === 'alpha,beta' && groupMembers('shop').length === 2
      })
      expect(failures).toEqual([])
      nursery.cancel()
    }, swift)
  })
})

test('a host that refuses a replica causes one restart of each, and no more', async () => {
  using clock = fakeClock()
  await using mesh = await openTestMesh()
  await mesh.startActor('alpha', { allowSpawn: true })
  await mesh.startActor('full', { allowSpawn: { maxActors: 1 } })
  await mesh.act(async () => {
    await known(2)
    await openNursery(async (nursery) => {
      await nursery.startActor('x', { modules, on: 'full' })
      const replicas = await startReplicas(nursery, 2)
      const ids = (): string[] => replicas.map(({ id }) => id)
      const first = ids()
      await advanceUntil(clock, 'both have tried', () => ids().every((id) => !first.includes(id)))
      const second = ids()
      for (let i = 0; i < 5; i++) {
        await clock.advance(SPREAD_PAUSE_MS)
        await Promise.all(replicas.map((replica) => replica.ping()))
      }
      expect(ids()).toEqual(second)
      expect(hostsOf(nursery)).toEqual(['alpha', 'alpha'])
      nursery.cancel()
    }, swift)
  })
})

test.each<[ActorOptions, string]>([
  [{ ...REPLICA, groups: [] }, 'groups'],
  [{ modules, groups: ['shop'], spread: 'hosts' }, "'on'"],
  [{ ...REPLICA, spread: 'zone' as never }, "{ tag: 'zone' }"],
  [{ ...REPLICA, spread: { tag: 'zone=eu' } }, 'before the ='],
])('spread is refused with the cure: %#', async (options, cure) => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    await expect(openNursery((nursery) => nursery.startActor('shop', options))).rejects.toThrow(cure)
  })
})
