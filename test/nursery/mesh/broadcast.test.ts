import { describe, expect, test } from 'vitest'
import {
  broadcast,
  type BroadcastTo,
  cancelScope,
  currentActor,
  failAfter,
  findActors,
  groupMembers,
  InvalidArgument,
  joinGroup,
  joinMesh,
  LimitExceeded,
  NotExposed,
  openNursery,
  type RemoteActorError,
  watchGroup,
} from '../../../index.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { crew, discharge, enlist, keepWatch, portray, shanties, sleepIfTagged, watchesKept } from '../fixtures/crew.ts'
import { idsOf, known, startTestCrew } from './support/crews.ts'

useRuntimeDir()
expectNothingLeft()

const made = (): number => currentActor().stats().made.started

describe('a broadcast', () => {
  test('sends one message to each root, and returns the outcomes of all actors, oldest first', async () => {
    await using mesh = await openTestMesh()
    const crews = [await startTestCrew(mesh, 'ship', 8), await startTestCrew(mesh, 'boat', 8)] as const
    await mesh.act(async () => {
      await known(16)
      const before = made()
      const outcomes = await broadcast({ group: 'hands' }, portray)
      expect(made() - before).toBe(2)
      expect(outcomes.map(({ actor }) => actor.id)).toEqual(idsOf(groupMembers('hands')))
      for (const outcome of outcomes)
        expect(outcome).toMatchObject({ status: 'fulfilled', value: { name: 'hand', id: outcome.actor.id } })
      const ship = await broadcast({ name: 'hand', where: { tags: ['host=ship'] } }, portray)
      expect(idsOf(ship.map(({ actor }) => actor))).toEqual(idsOf(groupMembers('hands', { where: { root: crews[0] } })))
      expect(made() - before).toBe(3)
    })
  })

  test('respects each allow-list, and calls its own tree directly, the sender included', async () => {
    await using mesh = await openTestMesh()
    const ship = await startTestCrew(mesh, 'ship', 2)
    const port = await mesh.startActor('port', { modules: [crew], groups: ['hands'] })
    await port.act(async () => {
      await openNursery(async (nursery) => {
        const stowaway = await nursery.startActor('stowaway', { groups: ['hands'] })
        await known(4)
        const before = made()
        const outcomes = await broadcast({ group: 'hands' }, portray)
        expect(made() - before).toBe(3)
        const refused = outcomes.filter(({ status }) => status === 'rejected')
        expect(refused).toMatchObject([{ actor: { name: 'stowaway', id: stowaway.id } }])
        const { reason } = refused[0] as { reason: RemoteActorError }
        expect(reason.cause).toBeInstanceOf(NotExposed)
        expect(outcomes.find(({ actor }) => actor.id === port.id)).toMatchObject({ value: { name: 'port' } })
        const all = await broadcast({ where: { root: ship } }, watchesKept)
        expect(all.map(({ actor, status }) => [actor.name, status])).toEqual([
          ['ship', 'fulfilled'],
          ['hand', 'fulfilled'],
          ['hand', 'fulfilled'],
        ])
        nursery.cancel()
      })
    })
  })

  test('with a timeout reports the late actors and does not wait for them', async () => {
    await using mesh = await openTestMesh()
    await startTestCrew(mesh, 'ship', 3)
    await mesh.act(async () => {
      await known(3)
      // Open the connections first: a plain fake clock does not wait for dials.
      await broadcast({ group: 'hands' }, portray)
      using clock = fakeClock()
      const timeout = 2_000
      const outcomes = broadcast({ group: 'hands', timeoutMs: timeout }, sleepIfTagged, 'nr=0')
      await advanceUntil(clock, 'the broadcast ends', outcomes, 2 * timeout)
      expect(await outcomes).toMatchObject([
        { status: 'rejected', reason: { code: 'DEADLINE_EXCEEDED', ms: timeout } },
        { status: 'fulfilled' },
        { status: 'fulfilled' },
      ])
    })
  })

  test('that is cancelled ends its calls on all actors', async () => {
    await using mesh = await openTestMesh()
    await startTestCrew(mesh, 'ship', 2)
    await mesh.act(async () => {
      await known(2)
      const { cancelled } = await cancelScope(async (scope) => {
        const cancelling = eventually('both calls run', () => watchesKept() === 2).then(() => scope.cancel('enough'))
        await Promise.all([broadcast({ group: 'hands' }, keepWatch), cancelling])
      })
      expect(cancelled).toBe(true)
      const kept = await broadcast({ group: 'hands' }, watchesKept)
      expect(kept.map((outcome) => (outcome as { value: number }).value)).toEqual([0, 0])
    })
  })

  test('to nobody returns nothing, and an invalid one is rejected before it is sent', async () => {
    await using _mesh = await joinMesh()
    expect(await broadcast('nobody', portray)).toEqual([])
    const bad: [unknown, string][] = [
      ['', "an actor's name must be a string"],
      [7, "a broadcast's recipients must be a name or { name, group, where }, got 7"],
      [{}, 'a broadcast needs a name, a group or a condition'],
      [{ timeoutMs: 5 }, 'a broadcast needs a name, a group or a condition'],
      [{ group: '' }, 'group must be a string of 1 to 128 bytes'],
      [{ groups: ['a'] }, "'groups' is not an option of a broadcast"],
      [{ name: 'a', timeoutMs: 0 }, 'timeoutMs must be a whole number from 1 to 2147483647, got 0'],
      [{ where: { tag: 'a' } }, 'where.tag is unknown'],
    ]
    for (const [to, message] of bad) {
      const sent = broadcast(to as BroadcastTo, portray)
      await expect(sent).rejects.toBeInstanceOf(InvalidArgument)
      await expect(sent).rejects.toThrow(message)
    }
    await expect(broadcast('a', shanties as unknown as typeof portray)).rejects.toThrow('crew#shanties is a stream')
    await expect(broadcast('a', enlist, (() => {}) as never)).rejects.toThrow('args[0]')
    await expect(broadcast('a', enlist, shanties() as never)).rejects.toThrow('args[0] is a stream')
    const anonymous = (): number => 1
    await expect(broadcast('a', anonymous)).rejects.toBeInstanceOf(NotExposed)
  })
})

describe('a group', () => {
  test('lists the actors that have joined it, until they leave or end', async () => {
    await using mesh = await openTestMesh()
    const root = await mesh.startActor('root')
    await root.act(async () => {
      const seen: string[] = []
      const watching = failAfter(deadline(30_000), async () => {
        for await (const { type, actor, why } of watchGroup('watch')) {
          seen.push(`${type} ${actor.name} ${why}`)
          if (seen.length === 6) break
        }
      })
      await openNursery(async (nursery) => {
        const first = await nursery.startActor('first', { modules: [crew] })
        const second = await nursery.startActor('second', { modules: [crew] })
        {
          using membership = joinGroup('watch')
          expect(membership.group).toBe('watch')
          expect(currentActor().groups).toEqual(['watch'])
          await second.run(enlist, 'watch')
          await eventually('two are in it', () => groupMembers('watch').length === 2)
          await first.run(enlist, 'watch')
          await eventually('three are in it', () => groupMembers('watch').length === 3)
          expect(idsOf(groupMembers('watch'))).toEqual([currentActor().id, first.id, second.id])
          expect(idsOf(findActors('second', { where: { groups: ['watch'] } }))).toEqual([second.id])
          membership.leave()
        }
        expect(currentActor().groups).toEqual([])
        await first.run(discharge)
        await eventually('the first one has left', () => groupMembers('watch').length === 1)
        await second.cancelActor()
        await eventually('nobody is in it', () => groupMembers('watch').length === 0)
        nursery.cancel()
      })
      await watching
      expect(seen).toEqual([
        'up root undefined',
        'up second undefined',
        'up first undefined',
        'down root undefined',
        'down first undefined',
        'down second left',
      ])
    })
  })

  test('needs a valid name, and an actor joins at most 16', async () => {
    await using _mesh = await joinMesh({ groups: Array.from({ length: 16 }, (_, i) => `g${i}`) })
    expect(() => joinGroup('more')).toThrow(LimitExceeded)
    expect(() => joinGroup('')).toThrow(InvalidArgument)
    expect(() => groupMembers(7 as never)).toThrow('group must be a string of 1 to 128 bytes, got 7')
    expect(() => watchGroup('g'.repeat(129))).toThrow(InvalidArgument)
    using again = joinGroup('g0')
    again.leave()
    expect(groupMembers('g0')).toHaveLength(1)
  })
})
