import { aroundEach } from 'vitest'
import { openTestMesh } from '../../../testing/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'

/** Runs each test of the file or `describe` block as the root of a new test mesh, and checks for leaks afterwards. */
export function useTestMesh(): void {
  aroundEach(async (runTest) => {
    const expectNoLeaks = watchLeftovers()
    {
      await using mesh = await openTestMesh({ logLevel: 'error' })
      await mesh.act(runTest)
    }
    await expectNoLeaks()
  })
}
