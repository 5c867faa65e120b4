import { expect, test } from 'vitest'
import { observeMesh, waitForActor } from '../../../index.ts'
import { describeTree, readVitals, showTree } from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { shop, watch } from './fixtures/shop.ts'
import { refusalOf } from './support/members.ts'

expectNothingLeft()

// Security: Read a placed actor's calls or variables through its open hosting root
test("an open host shows nobody a guarded actor's calls, which its owner still sees", async () => {
  await using mesh = await openTestMesh({ mesh: 'market', profile: 'lan' })
  await mesh.startActor('host', { allowSpawn: true })
  const owner = await mesh.startActor('shop', { grants: 'required' })
  const stranger = await mesh.startActor('stranger')
  const [guarded, open] = [await holdNursery(owner), await holdNursery(stranger)]
  await stranger.act(() => open.startActor('stall', { modules: [shop], on: 'host' }))
  await using _call = await owner.act(async () => {
    const items = (await guarded.startActor('till', { modules: [shop], on: 'host' })).run(watch)
    await items.next()
    return {
      [Symbol.asyncDispose]: async () => {
        await items.return()
      },
    }
  })
  expect(showTree(await owner.act(() => describeTree()))).toContain('runs shop#watch for shop')

  await stranger.act(async () => {
    const host = await waitForActor('host')
    const tree = await describeTree(host)
    expect(tree.nurseries.flatMap(({ children }) => children)).toMatchObject([
      { name: 'stall', actor: { serves: [] } },
      { name: 'till', silent: expect.stringContaining("requires the right 'see'") as string },
    ])
    await using observer = await observeMesh()
    expect(JSON.stringify([tree, await observer.trees(), await readVitals(host)])).not.toContain('shop#watch')
    await refusalOf(describeTree(await waitForActor('till')))
  })
})
