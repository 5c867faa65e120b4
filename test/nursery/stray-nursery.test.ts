import { expect, test } from 'vitest'
import { findActor, openNursery } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { within } from '../support/within.ts'
import { nest, placed } from './fixtures/placed.ts'

expectNothingLeft()

test('a root that leaves stops a nursery that a finished call left running', async () => {
  await using mesh = await openTestMesh()
  const walter = await mesh.startActor('walter', { modules: [placed] })
  await walter.portal.run(nest, 'donny')
  await eventually('the child is found', async () => await mesh.act(async () => await findActor('donny')))
  await within('the root has left', walter.leave())
  expect(await mesh.act(async () => await findActor('donny'))).toBeUndefined()
})

test('a cancelled child stops a nursery that a finished call left running, within its grace period', async () => {
  await using mesh = await openTestMesh()
  const stopped = mesh.act(async () => {
    await openNursery(
      async (nursery) => {
        await (await nursery.startActor('walter', { modules: [placed] })).run(nest, 'donny')
        nursery.cancel()
      },
      { graceMs: 60_000 },
    )
  })
  await within('the nursery has ended', stopped)
  await eventually('the grandchild is gone', async () => !(await mesh.act(async () => await findActor('donny'))))
})
