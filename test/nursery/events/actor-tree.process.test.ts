import { expect, test } from 'vitest'
import { joinMesh, openNursery } from '../../../index.ts'
import { describeTree } from '../../../observe.ts'
import { MAX_DESCRIPTIONS } from '../../../nursery/process/actor-process.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { crashNow, pid, rehearse } from '../fixtures/described.ts'
import { modules, childOf, treeIn, deafen } from './support/trees.ts'
import { describeForCi } from '../support/start-methods.ts'
import { treeSuites } from './support/tree-suites.ts'

expectNothingLeft()

describeForCi(treeSuites)

test('pending requests to a blocked actor are limited', async () => {
  await using _mesh = await joinMesh({ name: 'opera' })
  await openNursery(
    async (nursery) => {
      const deaf = await nursery.startActor('deaf', { modules })
      await deafen(deaf)
      await Promise.all(Array.from({ length: MAX_DESCRIPTIONS }, () => describeTree({ timeoutMs: 50 })))
      const asked = performance.now()
      expect(childOf(await describeTree({ timeoutMs: 60_000 }), 'deaf')?.silent).toContain(
        `${MAX_DESCRIPTIONS} requests`,
      )
      expect(performance.now() - asked).toBeLessThan(deadline(1_000))
      nursery.cancel()
    },
    { graceMs: 100 },
  )
})

test('shows a restarting actor and the call that waits for it', async () => {
  await using _mesh = await joinMesh({ name: 'opera', logLevel: 'error' })
  await openNursery(
    async (nursery) => {
      const diva = await nursery.startActor('diva', { modules })
      await diva.run(pid)
      const first = diva.id
      await diva.run(crashNow)
      const down = await treeIn('it is down', (tree) => childOf(tree, 'diva')?.outcome === 'restarting')
      expect(childOf(down, 'diva')?.restarts).toBe(1)
      expect(childOf(down, 'diva')?.actor).toBeUndefined()
      nursery.start(async () => await diva.run(rehearse))
      await treeIn('somebody waits', ({ waits }) =>
        waits.some(({ what }) => what === 'waiting for diva to be up again'),
      )
      const up = await treeIn('it is up', (tree) => childOf(tree, 'diva')?.actor?.serves.length === 1)
      expect(childOf(up, 'diva')?.actor?.id).not.toBe(first)
      nursery.cancel()
    },
    { strategy: 'one-for-one', backoff: { firstMs: 800, maxMs: 800 } },
  )
})
