import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { broadcast, currentActor, findActors, joinMesh, waitForActor } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { announce, price, priceAt, watch } from './fixtures/shop.ts'
import { type Machine, machineIn, refusalOf, startMember } from './support/members.ts'

const directory = useRuntimeDir()
const allowSpawn = { directory: join(import.meta.dirname, '../../..') }
const machine = (name: string): Machine => machineIn(directory.path, name)

// Security: Reach a placed actor through its open hosting root
test("actors on an open host keep their owner's policy, and expiry cancels their calls", async () => {
  await using host = await startMember(machine('c'), { name: 'host', allowSpawn })
  await using owner = await startMember(machine('a'), { name: 'shop', grants: 'required', join: [host.address] })
  await Promise.all([
    owner.ask('start', 'placed', 'host'),
    owner.ask('start', 'placed', 'host'),
    owner.ask('start', 'till'),
  ])
  for (const [name, value] of Object.entries(machine('b'))) vi.stubEnv(name, value)
  await using _joined = await joinMesh({ join: [owner.address], profile: 'lan' })
  await eventually('both are known', () => findActors('placed').length === 2)
  const [to, placed, till] = [currentActor().id, await waitForActor('placed'), await waitForActor('till')]
  await refusalOf(placed.run(price))
  expect(await broadcast('placed', price)).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
  // The host's own grant must not serve those for whom it relays.
  await owner.ask('issueGrant', { to: host.id, can: 'call shop#price' })
  expect(await host.ask('priceAt', 'placed')).toBe('9 at placed')
  expect(await broadcast('placed', price)).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])

  const { id } = await owner.ask('issueGrant', { to, can: 'call shop#*', expiresInMs: 3_600_000 })
  expect(await broadcast('placed', price)).toMatchObject([{ value: '9 at placed' }, { value: '9 at placed' }])
  expect(await till.run(priceAt, 'placed')).toBe('9 at placed')
  expect(await placed.run(priceAt, 'shop')).toBe('9 at shop')
  await refusalOf(placed.run(priceAt, 'till'))
  await expect(placed.run(announce, 'orders', 'secret')).rejects.toThrow("start that root with '--grants required'")

  const items = placed.run(watch)
  await items.next()
  const { expires } = await owner.ask('issueGrant', { to, can: 'call shop#watch', expiresInMs: 1_500 })
  await placed.ping()
  await owner.ask('revokeGrant', id)
  await refusalOf(Array.fromAsync(items))
  expect(Date.now()).toBeGreaterThanOrEqual(expires)
})
