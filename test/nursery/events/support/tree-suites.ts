import { expect, test, aroundEach } from 'vitest'
import { openNursery, waitForActor, type StartMethod } from '../../../../index.ts'
import { describeTree, showTree } from '../../../../observe.ts'
import { deadline } from '../../../support/headroom.ts'
import { awaitGretchen, direct, sing } from '../../fixtures/described.ts'
import { modules, childOf, treeIn, hasPrompter, deafen } from './trees.ts'
import type { Suites } from '../../support/start-methods.ts'

function liveTree(startMethod: StartMethod): void {
  let before = 0
  // This runs before the root starts, unlike a beforeEach hook.
  aroundEach(async (runTest) => {
    before = Date.now()
    await runTest()
  })

  test('lists actors, nurseries, tasks, calls and waits at every level, with start times', async () => {
    await openNursery(async (nursery) => {
      const stage = await nursery.startActor('stage', { modules })
      const tenor = await nursery.startActor('tenor', { modules })
      nursery.start(async function staging() {
        await stage.run(direct, 'trapdoor', startMethod)
      })
      nursery.start(async () => await tenor.run(sing, 'stage'))
      nursery.start(async () => await tenor.run(awaitGretchen))
      await waitForActor('trapdoor')
      const tree = await treeIn(
        'the calls are under way',
        (now) =>
          hasPrompter(now) &&
          childOf(now, 'stage')?.actor?.serves.length === 2 &&
          childOf(now, 'tenor')?.actor?.waits.length === 2,
      )
      nursery.cancel()

      expect(tree).toMatchObject({ name: 'root', pid: process.pid, cancelled: undefined, leftOut: 0 })
      expect(tree.waits.map(({ what, actor }) => [what, actor?.id])).toEqual(
        expect.arrayContaining([
          ['calling described#direct in stage', stage.id],
          ['calling described#sing in tenor', tenor.id],
          ['calling described#awaitGretchen in tenor', tenor.id],
        ]),
      )
      expect(childOf(tree, 'staging')).toMatchObject({ kind: 'task', outcome: 'running', pid: undefined })
      const [above, beside] = [childOf(tree, 'stage')!, childOf(tree, 'tenor')!]
      expect(above).toMatchObject({ kind: 'actor', id: stage.id, startMethod, restarts: 0 })
      expect(above.silent).toBeUndefined()
      expect(above.actor).toMatchObject({ name: 'stage', id: stage.id, pid: above.pid })
      expect(
        above.actor!.serves.map(({ functionId, caller }) => `${functionId} for ${caller.name}`).toSorted(),
      ).toEqual(['described#direct for root', 'described#rehearse for tenor'])
      expect(above.actor!.waits.map(({ what }) => what)).toContain('sleeping for 600000 ms')
      expect(beside.actor!.waits.map(({ what }) => what).toSorted()).toEqual([
        'calling described#rehearse in stage',
        "waiting for an actor named 'gretchen'",
      ])
      expect(childOf(above.actor!, 'trapdoor')?.actor).toMatchObject({ name: 'trapdoor', nurseries: [], serves: [] })
      expect(childOf(above.actor!, 'prompter')).toMatchObject({ kind: 'task' })
      for (const { since } of [tree, above, above.actor!, ...tree.waits, ...above.actor!.serves]) {
        expect(since).toBeGreaterThanOrEqual(before - 1_000)
        expect(since).toBeLessThanOrEqual(Date.now() + 1)
      }
    })
  })
}

function blockedActor(): void {
  test('marks a blocked actor as silent after the timeout, and still describes its siblings', async () => {
    await openNursery(
      async (nursery) => {
        const deaf = await nursery.startActor('deaf', { modules })
        await nursery.startActor('tenor', { modules })
        await deafen(deaf)
        // The tenor has to answer within this time too.
        const timeoutMs = deadline(1_500)
        const silent = `it has not answered within ${timeoutMs} ms`
        const asked = performance.now()
        const tree = await describeTree({ timeoutMs })
        expect(performance.now() - asked).toBeLessThan(timeoutMs + deadline(1_100))
        expect(childOf(tree, 'deaf')).toMatchObject({ outcome: 'running', silent })
        expect(childOf(tree, 'deaf')?.actor).toBeUndefined()
        expect(childOf(tree, 'tenor')?.actor?.name).toBe('tenor')
        expect(showTree(tree)).toMatch(new RegExp(`actor deaf \\(.+\\): .*SILENT: ${silent}`))
        nursery.cancel()
      },
      { graceMs: 100 },
    )
  })
}

export const treeSuites: Suites = { sample: [liveTree], rest: [blockedActor] }
