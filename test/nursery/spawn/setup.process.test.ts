import { expect, test } from 'vitest'
import {
  Cancelled,
  groupMembers,
  joinGroup,
  joinMesh,
  openNursery,
  openPool,
  run,
  service,
  waitForActor,
} from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { judge, load, model, predict } from './fixtures/model.ts'
import { nextSetup, ready, REPLICA, SWIFT, useControl } from './support/set-ups.ts'

expectNothingLeft()
useControl()

const ROOT = { name: 'test', modules: [judge], logLevel: 'error' } as const

test.each(['process', 'warm', 'thread'] as const)(
  'an actor with the start method %s gets calls only after its set-up',
  async (startMethod) => {
    await using _mesh = await joinMesh({ ...ROOT, startMethod, warmActors: 1 })
    await openNursery(async (nursery) => {
      const starting = nursery.startActor('replica', REPLICA)
      const { end } = await nextSetup()
      const found = await waitForActor('replica')
      const calls = Promise.all([found.run(predict), service('models').run(predict)])
      await found.ping()
      expect(groupMembers('models')).toEqual([])
      end('return')
      await starting
      expect(groupMembers('models')).toHaveLength(1)
      expect(await calls).toEqual([7, 7])
      nursery.cancel()
    })
  },
)

test.each([
  ['throw', /its set-up model#load failed: RangeError/, { code: 'TORN' }],
  ['crash', /a stray rejection.* during its set-up/, { message: 'a stray rejection' }],
  ['kill', /SIGKILL.* during its set-up/, { code: 'ACTOR_DIED' }],
] as const)('a %s in the set-up fails only the start, and leaves no process', async (how, message, cause) => {
  await using _mesh = await joinMesh(ROOT)
  await openNursery(async (nursery) => {
    const starting = failureOf(nursery.startActor('replica', REPLICA))
    const { end, pid } = await nextSetup()
    if (how === 'kill') process.kill(pid, 'SIGKILL')
    else end(how)
    expect(await starting).toMatchObject({
      code: 'BOOT_FAILED',
      message: expect.stringMatching(message) as string,
      cause,
    })
    expect(isAlive(pid)).toBe(false)
  })
})

test('a cancel ends a set-up that blocks its event loop', async () => {
  await using _mesh = await joinMesh(ROOT)
  await openNursery(async (nursery) => {
    const starting = failureOf(nursery.startActor('replica', { ...REPLICA, graceMs: 50 }))
    const { end, pid } = await nextSetup()
    end('spin')
    await (await waitForActor('test')).ping()
    nursery.cancel()
    expect(await starting).toBeInstanceOf(Cancelled)
    expect(isAlive(pid)).toBe(false)
  })
})

test('a killed replica is set up again before it rejoins, and so is the worker of a pool', async () => {
  await using _mesh = await joinMesh(ROOT)
  const killAndSetUp = async (starting: Promise<unknown>): Promise<void> => {
    const first = await nextSetup()
    first.end('return')
    await starting
    process.kill(first.pid, 'SIGKILL')
  }
  await openNursery(async (nursery) => {
    await killAndSetUp(nursery.startActor('replica', REPLICA))
    const { end } = await nextSetup()
    expect(groupMembers('models')).toEqual([])
    const call = service('models').run(predict)
    end('return')
    expect(await call).toBe(7)
    nursery.cancel()
  }, SWIFT)
  await openPool({ modules: [model], setup: REPLICA.setup, size: { max: 1 } }, async (pool) => {
    await killAndSetUp(pool.run(predict))
    expect(await ready(pool.with({ retry: 'idempotent' }).run(predict))).toBe(7)
  })
})

test('under run(), the option groups joins before main, and joinGroup() only after the set-up', async () => {
  const main = async (): Promise<void> => {
    await expect(service('eager').run(predict)).rejects.toThrow('test is not ready')
    const call = service('models').run(predict)
    await ready(load({ size: 2 }))
    joinGroup('models')
    expect(await call).toBe(2)
  }
  await run(main, { ...ROOT, modules: [judge, model], groups: ['eager'] })
})
