import { beforeEach, expect, test } from 'vitest'
import { openNursery, service } from '../../../index.ts'
import { discovery } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { lostAfterMs, rejoin, startHosts, useOwner } from '../placement/support/hosts.ts'
import { askVerdict, block, judge, predict } from './fixtures/model.ts'
import { nextSetup, ready, REPLICA, SWIFT, useControl } from './support/set-ups.ts'

expectNothingLeft()
useOwner()
useControl()
beforeEach(async () => await rejoin({ name: 'test', modules: [judge], logLevel: 'error' }))

test('a set-up may block its actor for longer than the boot and a lease may take', async () => {
  await startHosts('alpha')
  const ms = Math.max(11_000, 2 * lostAfterMs)
  await openNursery(
    async (nursery) => {
      const here = nursery.startActor('here', { ...REPLICA, setup: [block, ms] })
      const there = nursery.startActor('there', { ...REPLICA, setup: [block, ms], on: 'alpha' })
      for (const replica of await Promise.all([here, there])) expect(await replica.run(predict)).toBe(ms)
      nursery.cancel()
    },
    { bootTimeoutMs: 10_000 },
  )
})

test('a set-up that a module named by its path does not expose fails the start', async () => {
  await startHosts('alpha')
  await openNursery(async (nursery) => {
    const modules = ['./test/nursery/fixtures/placed.ts']
    await expect(nursery.startActor('replica', { modules, setup: [askVerdict, '', 0], on: 'alpha' })).rejects.toThrow(
      "judge#askVerdict, which the actor does not serve: add its module to 'modules'",
    )
  })
})

test('the loss of its host during a set-up fails a first start, and moves a restart', async () => {
  const { alpha, beta, gamma } = await startHosts('alpha', 'beta', 'gamma')
  await openNursery(async (nursery) => {
    const starting = failureOf(nursery.startActor('first', { ...REPLICA, on: 'alpha' }), 30_000)
    const { pid } = await nextSetup()
    alpha.kill('SIGKILL')
    expect(await starting).toMatchObject({ code: 'BOOT_FAILED' })
    expect(isAlive(pid)).toBe(false)

    const replica = await ready(nursery.startActor('second', { ...REPLICA, on: ['beta', 'gamma'] }))
    await replica.cancelActor()
    const { id } = await nextSetup()
    const parent = await eventually(
      'its record has arrived',
      () => discovery.snapshot().members.find((member) => member.id === id)?.parent,
    )
    ;(parent === beta.id ? beta : gamma).kill('SIGTERM')
    expect(await ready(service('models', { waitMs: 30_000 }).run(predict))).toBe(7)
    nursery.cancel()
  }, SWIFT)
})
