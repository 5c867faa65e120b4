import { expect, test } from 'vitest'
import { joinMesh, openNursery, waitForActor } from '../../../index.ts'
import { describeTree } from '../../../observe.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { direct } from '../fixtures/described.ts'
import { modules, childOf, treeIn, hasPrompter, deafen } from './support/trees.ts'
import { describeForRelease } from '../support/start-methods.ts'
import { treeSuites } from './support/tree-suites.ts'

expectNothingLeft()

describeForRelease(treeSuites)

test('a child reports its own blocked child before the timeout', async () => {
  await using _mesh = await joinMesh({ name: 'opera' })
  await openNursery(
    async (nursery) => {
      const stage = await nursery.startActor('stage', { modules })
      nursery.start(async () => await stage.run(direct, 'trapdoor', 'process'))
      await treeIn('the trapdoor is up', hasPrompter)
      await deafen(await waitForActor('trapdoor'))
      // The stage has only the last quarter of this time for its own answer.
      const tree = await describeTree({ timeoutMs: 5_000 })
      expect(childOf(childOf(tree, 'stage')!.actor!, 'trapdoor')?.silent).toBe('it has not answered within 3750 ms')
      nursery.cancel()
    },
    { graceMs: 300 },
  )
})
