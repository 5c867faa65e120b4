import { expect, test } from 'vitest'
import { findActor, openNursery } from '../../index.ts'
import { openTestMesh, runChaos } from '../../testing/index.ts'
import { reaches, staff } from '../features/chaos/fixtures/staff.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'

expectNothingLeft()

const modules = [staff]

test(
  'a long partition splits the mesh, also for an actor that starts meanwhile, and heals',
  { timeout: deadline(90_000) },
  async () => {
    await using mesh = await openTestMesh()
    const shop = await mesh.startActor('shop')
    const onFault = async (): Promise<void> => {
      await shop.act(() =>
        openNursery(async (nursery) => {
          const clerk = await nursery.startActor('clerk', { modules })
          expect(await clerk.run(reaches, 'shop')).toBe(true)
          expect(await clerk.run(reaches, 'bank')).toBe(false)
          nursery.cancel()
        }),
      )
      await eventually('shop counts as dead', async () => (await findActor('shop')) === undefined, 6_000)
    }
    await mesh.startActor('bank', { modules })
    await mesh.act(async () => {
      await runChaos({ schedule: [{ atMs: 0, kind: 'partition', target: 'shop', forMs: 6_000 }], onFault })
      expect((await findActor('shop'))?.id).toBe(shop.id)
    })
  },
)
