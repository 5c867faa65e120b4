import { expect, test } from 'vitest'
import {
  currentActor,
  DeadlineExceeded,
  failAfter,
  getArbiter,
  joinMesh,
  openNursery,
  run,
  watchArbiter,
} from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { actors, whoAmI } from '../fixtures/actors.ts'

useRuntimeDir()
expectNothingLeft()

test('a lone root is its own arbiter, and can be called through that portal', async () => {
  await run(
    async () => {
      const { portal, provisional } = await getArbiter()
      expect({ id: portal.id, provisional }).toEqual({ id: currentActor().id, provisional: false })
      expect(await portal.run(whoAmI)).toMatchObject({ name: 'root' })
    },
    { modules: [actors] },
  )
})

test('watchArbiter names the root of a tree with children', async () => {
  await using mesh = await openTestMesh({ profile: 'wan' })
  await mesh.act(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('child', { modules: [actors] })
      const changes = watchArbiter()
      const { value } = await changes.next()
      expect(value).toMatchObject({ term: (await getArbiter()).term, actor: { name: 'test' }, provisional: false })
      await changes.return(undefined as never)
      expect(await child.run(whoAmI)).toMatchObject({ name: 'child' })
      nursery.cancel()
    }),
  )
})

test('there is no arbiter without a majority of declared electors, and a deadline error says so', async () => {
  await using _mesh = await joinMesh({ mesh: 'minority', name: 'a', arbiter: { quorum: ['a', 'b', 'c'] } })
  const waiting = failAfter(deadline(300), getArbiter)
  await expect(waiting).rejects.toBeInstanceOf(DeadlineExceeded)
  await expect(waiting).rejects.toThrow('while waiting for an arbiter')
  const { value } = await watchArbiter().next()
  expect(value).toMatchObject({ actor: undefined })
})
