import { expect, test } from 'vitest'
import { findActors, waitForActor } from '../../../index.ts'
import { issueGrant, revokeGrant } from '../../../admin.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { price, shop } from './fixtures/shop.ts'

expectNothingLeft()

test('a root that starts fetches a missed revocation from one of the roots that store it, and calls no other', async () => {
  await using mesh = await openTestMesh({ mesh: 'market', profile: 'lan' })
  const options = { modules: [shop], grants: 'required' } as const
  const owner = await mesh.startActor('shop', options)
  const [holder, customer] = [await mesh.startActor('holder'), await mesh.startActor('customer')]
  const { text: from } = await owner.act(() => issueGrant({ to: holder.id, can: 'call shop#*' }))
  const { id } = await holder.act(() => issueGrant({ to: customer.id, can: 'call shop#price', from }))
  await owner.leave()
  await holder.act(() => revokeGrant(id))
  const newcomer = await mesh.startActor('newcomer')
  const { registry } = (await newcomer.act(currentRuntime)).discovery.state
  const storing = await mesh.act(() => findActors().filter(({ name }) => name !== 'newcomer'))
  await eventually('they advertise it', () => storing.every((root) => registry.get(root.id)?.adverts?.revocations))

  const restarted = await mesh.startActor('shop', options)
  const { rpc, discovery } = await restarted.act(currentRuntime)
  await eventually('it has the revocation', () => discovery.state.own!.record.adverts?.revocations !== undefined)
  expect(rpc.traffic.size).toBe(1)
  expect(rpc.traffic.has(newcomer.id)).toBe(false)
  await expect(customer.act(async () => await (await waitForActor('shop')).run(price))).rejects.toThrow('was revoked')
})
