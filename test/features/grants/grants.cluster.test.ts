import { expect, test, vi } from 'vitest'
import { joinMesh, openNursery, waitForActor } from '../../../index.ts'
import { machineId } from '../../../admin.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { priceAt, shop } from './fixtures/shop.ts'
import { machineIn, type Machine, refusalOf, startMember } from './support/members.ts'

const directory = useRuntimeDir()
expectNothingLeft()

test("a grant serves its holder's children, also those that already run, and nobody else, until it is revoked", async () => {
  await using owner = await startMember(machineIn(directory.path, 'a'), { name: 'shop', grants: 'required' })
  await using stranger = await startMember(machineIn(directory.path, 'c'), { name: 'stranger', join: [owner.address] })
  await owner.ask('start', 'till')
  using _machine = useMachine(machineIn(directory.path, 'b'))
  await using _customer = await joinMesh({ name: 'customer', join: [owner.address], profile: 'lan' })
  const root = await waitForActor('shop')
  await openNursery(async (nursery) => {
    const child = await nursery.startActor('clerk', { modules: [shop], startMethod: 'thread' })
    await refusalOf(child.run(priceAt, 'till'))
    const { id, delivered } = await owner.ask('issueGrant', { to: await machineId(), can: 'call shop#price' })
    expect(delivered).toBe(true)
    expect(await child.run(priceAt, 'till')).toBe('9 at till')
    expect(await root.invoke('shop#price')).toEqual({ kind: 'value', value: '9 at shop' })
    await expect(stranger.ask('priceAt', 'till')).rejects.toThrow('NotGranted')
    await owner.ask('revokeGrant', id)
    await refusalOf(child.run(priceAt, 'till'))
    nursery.cancel()
  })
})

function useMachine(machine: Machine): Disposable {
  for (const [name, value] of Object.entries(machine)) vi.stubEnv(name, value)
  return { [Symbol.dispose]: () => void vi.unstubAllEnvs() }
}
