import { expect, test, vi } from 'vitest'
import { MeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { DEPLOYMENTS_POLL } from '../../../cli/deploy/deployment-reader.ts'
import { observeMesh } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'

test('a live view asks nobody for deployments unless a root accepts code', async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('alpha')
  await using observer = await mesh.act(async () => await observeMesh())
  const meshView = new MeshView(observer, await observer.snapshot({ limit: 0 }), await observer.members())
  const portal = vi.spyOn(meshView, 'portal')
  expect(meshView.members()).not.toEqual([])
  expect(await DEPLOYMENTS_POLL.open(meshView).read()).toBeUndefined()
  expect(portal).not.toHaveBeenCalled()
})
