import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { groupMembers, joinGroup, openNursery, service } from '../../../index.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { MemberList } from '../../../patterns/service/member-list.ts'
import { MAX_SERVICES } from '../../../patterns/service/routers.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { who } from './fixtures/shop.ts'

expectNothingLeft()

test('a call that waits for a member is woken only by a change of its own group', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    const list = new MemberList(currentRuntime(), 'ours')
    expect(list.select()).toEqual([])
    let isWoken = false
    const waiting = list.untilChanged(60_000, currentScope()).then(() => {
      isWoken = true
    })
    const enter = async (group: string): Promise<void> => {
      joinGroup(group)
      await eventually(`${group} has a member`, () => groupMembers(group).length === 1)
      list.changed()
      await nextTurn()
    }
    await enter('theirs')
    expect(isWoken).toBe(false)
    await enter('ours')
    expect(isWoken).toBe(true)
    await waiting
  })
})

test('an actor forgets idle groups beyond its limit, but none with a waiting call', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    await openNursery(async (nursery) => {
      for (let i = 0; i < 5; i++) nursery.start(async () => await service(`busy-${i}`, { waitMs: 60_000 }).run(who))
      for (let i = 0; i < MAX_SERVICES + 20; i++) await failureOf(service(`idle-${i}`, { waitMs: 0 }).run(who))
      const kept = currentRuntime().patterns.read(Infinity)
      expect(kept).toHaveLength(MAX_SERVICES)
      expect(kept.filter(({ queued }) => queued === 1)).toHaveLength(5)
      nursery.cancel()
    })
  })
})
