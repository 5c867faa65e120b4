import { describe, expect, test } from 'vitest'
import { ActorDied, broadcast, failAfter, joinMesh } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { endIfTagged, endShift, sleepIfTagged, watchesKept } from '../fixtures/crew.ts'
import { end, known, startCrew } from './support/crews.ts'

useRuntimeDir()
expectNothingLeft()

describe('a broadcast', () => {
  test('reports the death of one actor beside the results of the others', async () => {
    const ship = await startCrew('ship', 3)
    await using _mesh = await joinMesh({ mesh: 'test', name: 'port' })
    await known(3)
    const outcomes = await failAfter(deadline(10_000), () => broadcast('hand', endIfTagged, 'nr=1'))
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    const { actor, reason } = outcomes[1] as { actor: { id: string }; reason: ActorDied }
    expect(reason).toBeInstanceOf(ActorDied)
    expect(reason.actor.id).toBe(actor.id)
    await known(2)
    await broadcast({ where: { tags: ['captain'] } }, endShift)
    expect(await ship.waitForExit()).toEqual({ code: 0, signal: null })
  })

  test('reports the death of one root beside the results of the other', async () => {
    const ship = await startCrew('ship', 2)
    const boat = await startCrew('boat', 2)
    await using _mesh = await joinMesh({ mesh: 'test', name: 'port' })
    await known(4)
    const sent = failAfter(deadline(20_000), () => broadcast('hand', sleepIfTagged, 'host=ship'))
    // the calls run there when the boat has answered another one
    await broadcast({ where: { root: boat } }, watchesKept)
    ship.kill('SIGKILL')
    const outcomes = await sent
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled', 'fulfilled'])
    expect((outcomes[0] as { reason: unknown }).reason).toBeInstanceOf(ActorDied)
    await ship.waitForExit()
    await end(boat)
  })
})
