import { describe, expect, test } from 'vitest'
import {
  type ActorChange,
  ActorDied,
  failAfter,
  findActors,
  joinMesh,
  openNursery,
  waitForActor,
  watchActors,
} from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { crew, endIfTagged, portray, retag } from '../fixtures/crew.ts'
import { idsOf, startCrew } from './support/crews.ts'

useRuntimeDir()
expectNothingLeft()

describe('tags, groups and a version', () => {
  test('are reset to their initial values by a restart', async () => {
    await using _mesh = await joinMesh()
    await openNursery(
      async (nursery) => {
        const hand = await nursery.startActor('hand', { modules: [crew], tags: ['gpu'], groups: ['hands'] })
        await hand.run(retag, ['other'])
        await expect(hand.run(endIfTagged, 'other')).rejects.toBeInstanceOf(ActorDied)
        expect(await hand.run(portray)).toMatchObject({ tags: ['gpu'], groups: ['hands'] })
        expect(idsOf(findActors({ where: { groups: ['hands'], tags: ['gpu'] } }))).toEqual([hand.id])
        nursery.cancel()
      },
      { strategy: 'one-for-one' },
    )
  })

  test('can change at run time, and other programs see the change', async () => {
    const ship = await startCrew('ship', 1)
    await using _mesh = await joinMesh({ mesh: 'test', name: 'port' })
    const hand = await failAfter(deadline(5_000), () => waitForActor('hand', { where: { groups: ['hands'] } }))
    const changes: ActorChange[] = []
    const watching = failAfter(deadline(10_000), async () => {
      for await (const change of watchActors('hand')) {
        changes.push(change)
        if (changes.length === 1) void hand.run(retag, ['resting'])
        if (change.type === 'down') break
        if (change.actor.tags.includes('resting')) ship.kill('SIGKILL')
      }
    })
    await watching
    expect(changes.map(({ type, actor, why }) => [type, ...actor.tags, ...(why === undefined ? [] : [why])])).toEqual([
      ['up', 'host=ship', 'nr=0'],
      ['updated', 'resting'],
      ['down', 'resting', 'subtree'],
    ])
    await ship.waitForExit()
  })
})
