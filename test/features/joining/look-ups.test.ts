import { describe, expect, test } from 'vitest'
import {
  DeadlineExceeded,
  failAfter,
  findActor,
  findActors,
  InvalidArgument,
  moveOnAfter,
  openNursery,
  waitForActor,
  watchActors,
  currentActor,
} from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { actors } from '../../nursery/fixtures/actors.ts'
import { useTestMesh } from '../../nursery/support/test-mesh.ts'

useTestMesh()

describe('looking up', () => {
  test('an unknown name gives undefined, and waiting for it times out', async () => {
    expect(await findActor('nobody')).toBeUndefined()
    expect(findActors('nobody')).toEqual([])
    const waiting = failAfter(100, () => waitForActor('nobody'))
    await expect(waiting).rejects.toBeInstanceOf(DeadlineExceeded)
    await expect(waiting).rejects.toThrow("not done within 100 ms, while waiting for an actor named 'nobody'")
  })

  test('an invalid name is refused', async () => {
    for (const name of [undefined, '', 7, {}] as string[]) {
      await expect(findActor(name)).rejects.toBeInstanceOf(InvalidArgument)
      await expect(waitForActor(name)).rejects.toBeInstanceOf(InvalidArgument)
    }
    for (const name of ['', 7, {}] as string[]) expect(() => findActors(name)).toThrow(InvalidArgument)
  })

  test('of several actors with one name the oldest is first, and all are given', async () => {
    await openNursery(async (nursery) => {
      const first = await nursery.startActor('twin', { modules: [actors] })
      const second = await nursery.startActor('twin', { modules: [actors] })
      expect((await findActor('twin'))?.id).toBe(first.id)
      expect((await waitForActor('twin')).id).toBe(first.id)
      expect(findActors('twin').map((portal) => portal.id)).toEqual([first.id, second.id])
      await first.cancelActor()
      await eventually('the other twin is found', async () => (await findActor('twin'))?.id === second.id)
      expect(await findActor(second.id)).toBeUndefined()
      nursery.cancel()
    })
  })

  test.each([2, 4, 8])('%i actors of one name are found, end together, and are no longer found', async (count) => {
    await openNursery(async (nursery) => {
      await Promise.all(Array.from({ length: count }, () => nursery.startActor('twin', { modules: [actors] })))
      expect(findActors('twin')).toHaveLength(count)
      nursery.cancel()
    })
    expect(findActors('twin')).toEqual([])
  })

  test('watchActors yields the running actors, then starts and stops', async () => {
    const seen: string[] = []
    await moveOnAfter(deadline(10_000), async () => {
      for await (const { type, actor } of watchActors()) {
        seen.push(`${type} ${actor.name}`)
        if (seen.length === 1) {
          void openNursery(async (nursery) => {
            await nursery.startActor('guest', { modules: [actors] })
            nursery.cancel()
          })
        }
        if (type === 'down') break
      }
    })
    expect(seen).toEqual(['up test', 'up guest', 'down guest'])
    expect(currentActor().name).toBe('test')
  })
})
