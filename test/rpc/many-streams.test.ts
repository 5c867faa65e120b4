import { expect, test } from 'vitest'
import { MAX_OPENS_AT_ONCE } from '../../node/network/libp2p-internals/open-guard.ts'
import { openTestMesh } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { count, stage } from './fixtures/stage.ts'

expectNothingLeft()

test('a member that opens many streams at once is not taken for a flood', async () => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('busy', { modules: [stage] })
  const lists = await Promise.all(
    Array.from({ length: 2 * MAX_OPENS_AT_ONCE }, async () => await Array.fromAsync(portal.run(count, 1))),
  )
  expect(lists.flat()).toHaveLength(2 * MAX_OPENS_AT_ONCE)
})
