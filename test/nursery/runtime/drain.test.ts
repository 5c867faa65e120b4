import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { groupMembers, moveOnAfter, openNursery, openPool, type Portal, sleep, waitForActor } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { PLANNED_RESTART_MS } from '../../../nursery/supervision/restart-policy.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { within } from '../../support/within.ts'
import { archive, hold, holdThenUsePool, state, work } from './fixtures/archive.ts'

expectNothingLeft()

const modules = [archive]
let warnings: string[]

beforeEach(() => {
  Object.assign(state, { started: 0, ended: 0, isOpen: false, pool: undefined })
  warnings = []
  onTestFinished(redirectLogs((line) => warnings.push(line)))
})

/** Keeps several calls in flight until the returned function is called, which throws the first failure. */
function keepCalling(portals: readonly Portal[]): () => Promise<void> {
  let isOver = false
  const calling = Promise.all(
    [...portals, ...portals].map(async (portal, i) => {
      while (!isOver) await portal.run(work, 20 + 7 * i)
    }),
  )
  calling.catch(() => {})
  return async () => {
    isOver = true
    await calling
  }
}

describe('a planned stop', () => {
  test.for(['one-for-one', 'one-for-all', 'rest-for-one'] as const)(
    'of a host moves its actors under %s, fails no call, and is no failure',
    async (strategy) => {
      await using mesh = await openTestMesh()
      const old = await mesh.startActor('old', { allowSpawn: true })
      await mesh.act(async () => {
        await eventually('the host is known', () => groupMembers('greenroom:hosts').length === 1)
        await openNursery(
          async (nursery) => {
            const options = { modules, drainMs: 60_000 }
            const placed = await nursery.startActor('placed', { ...options, on: ['old', 'new'], restart: 'transient' })
            const sibling = await nursery.startActor('sibling', options)
            await mesh.startActor('new', { allowSpawn: true })
            await eventually('both hosts are known', () => groupMembers('greenroom:hosts').length === 2)
            const { id } = sibling
            const stop = keepCalling([placed, sibling])
            await old.leave()
            await eventually('it has moved', () => nursery.report.children[0]!.hostingRoot?.name === 'new')
            await stop()
            expect((await sibling.run(work, 0)) === id).toBe(strategy === 'one-for-one')
            expect(state.ended).toBe(state.started)
            nursery.cancel()
          },
          { strategy, maxRestarts: 0, backoff: { firstMs: 600_000 } },
        )
      })
      expect(warnings).toEqual([])
    },
  )

  test('right after a start delays the restart, and leaves the restart limit to other ends', async () => {
    await using mesh = await openTestMesh()
    let wasRestarted = false
    const supervising = mesh.act(async () => {
      await openNursery(
        async (nursery) => {
          const replica = await nursery.startActor('replica', { modules })
          await replica.drainActor()
          await replica.ping()
          expect(Date.now() - nursery.report.startedAt).toBeGreaterThan(PLANNED_RESTART_MS - 10)
          expect(warnings).toEqual([])
          wasRestarted = true
          await replica.cancelActor()
        },
        { strategy: 'one-for-one', maxRestarts: 0 },
      )
    })
    expect(await failureOf(supervising, 30_000)).toMatchObject({ code: 'TOO_MANY_RESTARTS' })
    expect(wasRestarted).toBe(true)
  })

  test('ends at once on a cancel through the supervised portal, also in its last step', async () => {
    await using mesh = await openTestMesh()
    await mesh.act(async () => {
      await openNursery(
        async (nursery) => {
          const replica = await nursery.startActor('replica', { modules, groups: ['replicas'], restart: 'transient' })
          const first = replica.run(hold)
          await eventually('the first call runs', () => state.started === 1)
          const drained = Promise.allSettled([replica.drainActor({ drainMs: 600_000 })])
          await eventually('the drain has begun', () => groupMembers('replicas').length === 0)
          const last = failureOf(replica.run(work, 600_000), 30_000)
          await eventually('the last call runs', () => state.started === 2)
          state.isOpen = true
          await first
          await eventually(
            'new calls wait for the restart',
            async () => (await moveOnAfter(50, () => replica.ping())).cancelled,
          )
          await within('the cancel', replica.cancelActor())
          expect(await last).toMatchObject({ cause: { code: 'CANCELLED' } })
          await drained
        },
        { strategy: 'one-for-one' },
      )
    })
  })

  test("of a pool's worker or its host replaces the worker without a warning or a count", async () => {
    await using mesh = await openTestMesh()
    const old = await mesh.startActor('old', { allowSpawn: true })
    await mesh.act(async () => {
      await openPool({ modules, size: 1, on: ['old', 'new'], name: 'worker' }, async (pool) => {
        const first = await pool.run(work, 0)
        await (await waitForActor('worker')).drainActor()
        expect(await pool.run(work, 0)).not.toBe(first)
        await mesh.startActor('new', { allowSpawn: true })
        await old.leave()
        await eventually('it has moved', () => pool.workers[0]?.hostingRoot?.name === 'new')
        expect((await readVitals()).patterns).toMatchObject([{ replaced: 0, failed: 0 }])
      })
    })
    expect(warnings).toEqual([])
  })
})

describe('a draining program', () => {
  test("finishes its pool's running tasks, and starts no others", async () => {
    await using mesh = await openTestMesh()
    const program = await mesh.startActor('program', { drainMs: 60_000 })
    const main = program.act(async () => {
      await openPool({ modules, size: 2 }, async (pool) => await Promise.all([1, 2, 3, 4].map(() => pool.run(hold))))
    })
    const end = failureOf(main, 60_000)
    await eventually('both workers are busy', () => state.started === 2, 30_000)
    const left = program.leave()
    state.isOpen = true
    await left
    expect(await end).toMatchObject({ code: 'CANCELLED' })
    expect([state.started, state.ended, warnings]).toEqual([2, 2, []])
  })

  test('keeps its pool working for its calls in flight', async () => {
    await using mesh = await openTestMesh()
    const program = await mesh.startActor('program', { modules, drainMs: 60_000 })
    const main = program.act(async () => {
      await openPool({ modules, size: 1 }, async (pool) => {
        state.pool = pool
        await sleep(600_000)
      })
    })
    const end = failureOf(main, 60_000)
    await eventually('the pool is open', () => state.pool, 30_000)
    const call = program.portal.run(holdThenUsePool)
    await eventually('the call runs', () => state.started === 1)
    const left = program.leave()
    state.isOpen = true
    expect(await call).toBeTypeOf('string')
    await Promise.all([left, end])
  })

  test('finishes the main task of a one-shot child', async () => {
    await using mesh = await openTestMesh()
    const program = await mesh.startActor('program', { drainMs: 60_000 })
    const main = program.act(() => openNursery((nursery) => nursery.runInActor('job', work, 200)))
    const end = Promise.allSettled([main])
    await eventually('the task runs', () => state.started === 1)
    await Promise.all([program.leave(), end])
    expect([state.ended, warnings]).toEqual([1, []])
  })

  test('cuts off no call that another program makes to its child', async () => {
    await using mesh = await openTestMesh()
    const program = await mesh.startActor('program', { drainMs: 60_000 })
    const end = failureOf(
      program.act(() => openNursery((nursery) => nursery.startActor('child', { modules }))),
      60_000,
    )
    await mesh.act(async () => {
      const stop = keepCalling([await waitForActor('child')])
      await eventually('calls run', () => state.started > 0)
      await Promise.all([program.leave(), end])
      expect(await failureOf(stop())).toMatchObject({ cause: { code: 'DRAINING' } })
    })
    expect(state.ended).toBe(state.started)
  })
})
