import { describe, expect, test } from 'vitest'
import { ActorDied, failAfter, findActor, joinMesh, openNursery, sleep, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { actors, whoAmI } from '../../nursery/fixtures/actors.ts'
import { loaded, slow } from '../../nursery/fixtures/loads-slowly.ts'

useRuntimeDir()
expectNothingLeft()

describe('looking up', () => {
  test('a killed actor leaves the registry: look-ups give undefined', async () => {
    await using _mesh = await joinMesh()
    const death = openNursery(async (nursery) => {
      const victim = await nursery.startActor('victim', { modules: [actors] })
      expect((await findActor('victim'))?.id).toBe(victim.id)
      const { pid } = await victim.run(whoAmI)
      process.kill(pid, 'SIGKILL')
      await sleep(600_000)
    })
    await expect(death).rejects.toBeInstanceOf(ActorDied)
    expect(await findActor('victim')).toBeUndefined()
  })

  test('an actor whose module takes its time to load is found when it can be called', async () => {
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      const starting = nursery.startActor('slow', { modules: [slow] })
      const portal = await failAfter(deadline(5_000), () => waitForActor('slow'))
      expect(await portal.run(loaded)).toBe(true)
      await starting
      nursery.cancel()
    })
  })
})
