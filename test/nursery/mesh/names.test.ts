import { describe, expect, test } from 'vitest'
import {
  currentActor,
  DeadlineExceeded,
  failAfter,
  findActor,
  findActors,
  InvalidArgument,
  joinMesh,
  openNursery,
  run,
  sleep,
  waitForActor,
  watchActors,
} from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { crew, portray } from '../fixtures/crew.ts'
import { idsOf, startTestCrew } from './support/crews.ts'

useRuntimeDir()
expectNothingLeft()

describe('tags, groups and a version', () => {
  test('are set at the start, visible to the actor and selectable, and the version is inherited', async () => {
    await using mesh = await openTestMesh()
    const root = await mesh.startActor('root', { tags: ['zone=eu', 'captain'], version: '1.2', modules: [crew] })
    await root.act(async () => {
      expect(currentActor()).toMatchObject({ tags: ['captain', 'zone=eu'], groups: [], version: '1.2' })
      await openNursery(async (nursery) => {
        const cook = await nursery.startActor('cook', { modules: [crew], tags: ['gpu'], groups: ['hands'] })
        const other = await nursery.startActor('cook', { modules: [crew], version: '2.0' })
        const once = await nursery.runInActor({ name: 'once', tags: ['brief'] }, portray)
        expect(await cook.run(portray)).toMatchObject({ tags: ['gpu'], groups: ['hands'], version: '1.2' })
        expect(await once.result()).toMatchObject({ name: 'once', tags: ['brief'], groups: [], version: '1.2' })
        expect(idsOf(findActors({ where: { version: '1.2', modules: [crew] } }))).toContain(cook.id)
        expect(idsOf(findActors('cook', { where: { version: '2.0' } }))).toEqual([other.id])
        expect((await findActor('cook', { where: { parent: currentActor(), tags: ['gpu'] } }))?.id).toBe(cook.id)
        expect(await findActor('cook', { where: { tags: ['captain'] } })).toBeUndefined()
        expect(idsOf(findActors('cook', { where: ({ tags }) => tags.length === 0 }))).toEqual([other.id])
        nursery.cancel()
      })
    })
  })

  test('are rejected with their path when invalid, and nothing starts', async () => {
    await expect(joinMesh({ tags: [''] })).rejects.toThrow('tags[0] must be a string of 1 to 128 bytes')
    await expect(run(() => {}, { version: 3 as never })).rejects.toBeInstanceOf(InvalidArgument)
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      const bad = nursery.startActor('bad', { modules: [crew], tags: ['a', 7 as never] })
      await expect(bad).rejects.toThrow('tags[1] must be a string of 1 to 128 bytes, got 7')
      const worse = nursery.runInActor({ name: 'worse', groups: 'hands' as never }, portray)
      await expect(worse).rejects.toThrow("groups must be a list of strings, got 'hands'")
      const extra = { name: 'extra', modules: [crew] }
      await expect(nursery.runInActor(extra, portray)).rejects.toThrow("'modules' is not an option of runInActor")
    })
    expect(() => currentActor().setTags(['x'.repeat(129)])).toThrow('tags[0] must be a string of 1 to 128 bytes')
    expect(currentActor().tags).toEqual([])
  })

  test('are rejected when the record would be too large, and the old ones stay', async () => {
    const modules = Array.from({ length: 24 }, (_, i) => ({ namespace: `${i}`.padEnd(200, 'n'), url: 'file:///x' }))
    await using mesh = await joinMesh({ modules, tags: ['small'] })
    const tags = Array.from({ length: 32 }, (_, i) => `${i}`.padEnd(128, 't'))
    expect(() => mesh.actor.setTags(tags)).toThrow('do not fit into its record')
    expect(mesh.actor.tags).toEqual(['small'])
    mesh.actor.setTags(tags.slice(0, 8))
    expect(findActors({ where: { tags: tags.slice(0, 8) } })).toHaveLength(1)
  })
})

describe('waiting and watching by conditions', () => {
  test('waitForActor resolves once an actor matches', async () => {
    await using mesh = await joinMesh({ name: 'root' })
    const waiting = failAfter(deadline(5_000), () => waitForActor({ where: { tags: ['ready'] } }))
    await sleep(20)
    mesh.actor.setTags(['ready'])
    expect((await waiting).id).toBe(mesh.actor.id)
  })

  test('a deadline error names the awaited actor and condition', async () => {
    await using _mesh = await joinMesh()
    const waiting = failAfter(50, () => waitForActor('cook', { where: { tags: ['gpu'] } }))
    await expect(waiting).rejects.toBeInstanceOf(DeadlineExceeded)
    await expect(waiting).rejects.toThrow("waiting for an actor named 'cook' where { tags: [ 'gpu' ] }")
  })

  test('watchActors reports up and down when an actor starts and stops matching', async () => {
    await using mesh = await joinMesh({ name: 'root' })
    const seen: string[] = []
    const watching = failAfter(deadline(5_000), async () => {
      for await (const { type, actor, why } of watchActors({ where: { tags: ['on'] } })) {
        seen.push(`${type} ${actor.tags.join()} ${why}`)
        if (seen.length === 1) mesh.actor.setTags(['on', 'twice'])
        if (seen.length === 2) mesh.actor.setTags(['off'])
        if (type === 'down') break
      }
    })
    mesh.actor.setTags(['other'])
    mesh.actor.setTags(['on'])
    await watching
    expect(seen).toEqual(['up on undefined', 'updated on,twice undefined', 'down off undefined'])
  })

  test('a condition that throws fails its wait, watch or look-up', async () => {
    await using mesh = await joinMesh()
    const where = ({ tags }: { tags: readonly string[] }): boolean => {
      if (tags.includes('poison')) throw new RangeError('poisoned')
      return false
    }
    const waiting = waitForActor({ where })
    const watching = (async () => {
      for await (const _ of watchActors({ where }));
    })()
    await Promise.all([
      expect(waiting).rejects.toThrow('poisoned'),
      expect(watching).rejects.toThrow('poisoned'),
      (async () => {
        await sleep(10)
        mesh.actor.setTags(['poison'])
      })(),
    ])
    expect(() => findActors({ where })).toThrow('poisoned')
  })

  test('look-ups by name, group, root and tag return actors in the same order', async () => {
    await using mesh = await openTestMesh()
    const ship = await startTestCrew(mesh, 'ship', 2)
    const boat = await startTestCrew(mesh, 'boat', 1)
    await mesh.act(async () => {
      await eventually('all hands are known', () => findActors('hand').length === 3)
      const hands = findActors('hand')
      expect(idsOf(findActors({ where: { groups: ['hands'] } }))).toEqual(idsOf(hands))
      expect(idsOf(findActors('hand', { where: { root: ship } }))).toEqual(idsOf(hands.slice(0, 2)))
      expect(idsOf(findActors({ where: { tags: ['host=boat'] } }))).toEqual(idsOf(hands.slice(2)))
      expect((await findActor('hand', { where: { version: '7.1' } }))?.id).toBe(hands[0]?.id)
      await boat.leave()
      await eventually('two hands are left', () => idsOf(findActors('hand')).join() === idsOf(hands.slice(0, 2)).join())
    })
  })
})
