import { afterEach, beforeEach, expect, test } from 'vitest'
import { cancelScope, joinMesh, type JoinedMesh } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { actors, countHeld, holdAndYield, holdLong } from './fixtures/actors.ts'
import { openPatientNursery } from './support/patient-nursery.ts'

expectNothingLeft()

let mesh: JoinedMesh
beforeEach(async () => {
  mesh = await joinMesh({ name: 'root', startMethod: 'thread', modules: [actors] })
})
afterEach(async () => await mesh.leave())

// The count of held resources is a module variable, so each actor needs a thread of its own.
test('a cancel that `await using` throws twice is absorbed by its scope, stream or nursery', async () => {
  await openPatientNursery(async (nursery) => {
    const portal = await nursery.startActor('actor', { modules: [actors] })
    const holds = async (): Promise<boolean> => (await portal.run(countHeld)) === 1
    for (const remote of [false, true]) {
      const { cancelled } = await cancelScope(async (scope) => {
        const holding = remote ? portal.run(holdLong) : holdLong()
        if (remote) await eventually('it is held', holds)
        scope.cancel()
        await holding
      })
      expect(cancelled).toBe(true)
    }
    for await (const _ of portal.run(holdAndYield)) break
    expect(await portal.run(countHeld)).toBe(0)
    nursery.start(holdLong)
    const oneShot = await nursery.runInActor('one-shot', holdLong)
    await eventually('it is held', async () => (await oneShot.call('test-actors#countHeld')) === 1)
    nursery.cancel()
  })
})
