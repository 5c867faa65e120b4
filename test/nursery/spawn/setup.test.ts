import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import {
  type ActorOptions,
  BootFailed,
  Cancelled,
  currentActor,
  DeadlineExceeded,
  failAfter,
  findActors,
  groupMembers,
  joinGroup,
  type Nursery,
  type NurseryOptions,
  observeMesh,
  openNursery,
  openPool,
  type Portal,
  service,
  sleep,
  waitForActor,
} from '../../../index.ts'
import { describeTree, showTree } from '../../../observe.ts'
import { wasRefused } from '../../../rpc/caller/refusals.ts'
import { fakeClock, openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { askVerdict, control, judge, keep, listen, load, model, predict, predictions, steps } from './fixtures/model.ts'
import { nextSetup, ready, REPLICA, SWIFT, useControl } from './support/set-ups.ts'

expectNothingLeft()
useControl()

function inNursery(body: (nursery: Nursery, mesh: TestMesh) => Promise<void>, options?: NurseryOptions) {
  return async (): Promise<void> => {
    await using mesh = await openTestMesh({ modules: [judge], logLevel: 'error' })
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        await body(nursery, mesh)
        nursery.cancel()
      }, options)
    })
    expect(control.early).toEqual([])
  }
}

async function untilHeld(portal: Portal, calls: number): Promise<void> {
  await eventually('the calls have arrived', async () => (await portal.stats()).served.inFlight === calls)
}

describe('an actor with a set-up', () => {
  test(
    'is found by name meanwhile, but joins its groups, answers calls and counts as started only afterwards',
    inNursery(async (nursery) => {
      const starting = nursery.startActor('replica', REPLICA)
      const { end } = await nextSetup()
      const found = await waitForActor('replica')
      const calls = Promise.all([found.run(predict), Array.fromAsync(found.run(predictions))])
      await untilHeld(found, 2)
      expect(await failureOf(found.with({ timeoutMs: 1 }).run(predict))).toBeInstanceOf(DeadlineExceeded)
      expect(groupMembers('models')).toEqual([])
      expect(nursery.report.children).toMatchObject([{ outcome: 'starting' }])
      expect(showTree(await describeTree())).toContain('is setting up replica')
      expect(showTree(await describeTree(found))).toContain('is calling judge#askVerdict')
      end('return')
      await starting
      expect(groupMembers('models').map(({ id }) => id)).toEqual([found.id])
      expect(await calls).toEqual([7, [7]])
    }),
  )

  test(
    'fails its start with the error of the set-up, and starts none of the calls that waited',
    inNursery(async (nursery) => {
      const starting = failureOf(nursery.startActor('replica', REPLICA))
      const { end } = await nextSetup()
      const found = await waitForActor('replica')
      const call = failureOf(found.run(predict))
      await untilHeld(found, 1)
      end('throw')
      expect(await starting).toBeInstanceOf(BootFailed)
      expect(await starting).toMatchObject({
        message: "actor 'replica' did not start: its set-up model#load failed: RangeError: the weights are torn",
        cause: { name: 'RangeError', code: 'TORN' },
      })
      expect(wasRefused(await call)).toBe(true)
      expect(findActors('replica')).toEqual([])
      expect(nursery.cancelled).toBe(false)
    }),
  )

  test(
    'is stopped after setupTimeoutMs, or when its start is cancelled, and the set-up cleans up',
    inNursery(async (nursery) => {
      using clock = fakeClock()
      const late = failureOf(nursery.startActor('late', { ...REPLICA, setupTimeoutMs: 300_000 }))
      await nextSetup()
      await clock.advance(300_000)
      expect(String(await late)).toContain('model#load did not return within 300000 ms (setupTimeoutMs extends this)')
      await openNursery(async (inner) => {
        const starting = failureOf(inner.startActor('cancelled', REPLICA))
        await nextSetup()
        inner.cancel()
        expect(await starting).toBeInstanceOf(Cancelled)
      })
      expect(control.cleaned).toEqual(['late', 'cancelled'])
      expect([...findActors('late'), ...findActors('cancelled')]).toEqual([])
    }),
  )

  test(
    'fails its start if it is drained meanwhile, and does not hold up the drain',
    inNursery(async (nursery) => {
      const starting = failureOf(nursery.startActor('replica', REPLICA))
      await nextSetup()
      expect(await (await waitForActor('replica')).drainActor()).toEqual({ complete: true })
      expect(String(await starting)).toMatch(/its set-up model#load was stopped: .*it was drained/)
      expect(control.cleaned).toEqual(['replica'])
    }),
  )

  test(
    'keeps what the set-up has opened until it stops, whatever the deadline of its start',
    inNursery(async (nursery) => {
      const start = async (): Promise<Portal> => await nursery.startActor('server', { modules: [model], setup: listen })
      const server = await failAfter(60_000, start)
      expect(await text(connect(await server.run(predict), '127.0.0.1'))).toBe('open')
      expect(control.cleaned).toEqual([])
      await server.cancelActor()
      await eventually('the loop is cancelled', () => control.cleaned.length === 1)
    }),
  )

  test(
    'is set up with the original arguments after each restart, and a failed set-up is restarted too',
    inNursery(async (nursery) => {
      const weights = { size: 3 }
      const replica = await ready(nursery.startActor('replica', { ...REPLICA, setup: [load, weights] }))
      weights.size = 0
      await replica.cancelActor()
      const call = replica.run(predict)
      for (const verdict of ['throw', 'return'] as const) {
        const { end } = await nextSetup()
        expect(groupMembers('models')).toEqual([])
        end(verdict)
      }
      expect(await call).toBe(3)
      expect(groupMembers('models')).toHaveLength(1)
    }, SWIFT),
  )

  test(
    'is refused before it exists if the set-up cannot run',
    inNursery(async (nursery) => {
      const refused: [ActorOptions['setup'], RegExp][] = [
        [function hidden() {}, /hidden is not exposed/],
        [[askVerdict, '', 0], /judge#askVerdict, which the actor does not serve: add its module to 'modules'/],
        [predictions, /cannot be the generator model#predictions/],
        [steps, /cannot be the generator model#steps/],
        [[keep, () => {}], /setup.*function/],
        [[keep, ReadableStream.from([1])], /setup cannot take a stream/],
        ['model#load' as never, /setup must be an exposed function, or \[fn, \.\.\.args\], got 'model#load'/],
      ]
      for (const [setup, message] of refused)
        await expect(nursery.startActor('replica', { modules: [model], setup: setup! })).rejects.toThrow(message)
      expect(nursery.report.children).toEqual([])
    }),
  )

  test(
    'is not counted as failed when a restart is drained during its set-up, or its host is',
    inNursery(
      async (nursery, mesh) => {
        const first = await mesh.startActor('host', { allowSpawn: true })
        const replica = await ready(nursery.startActor('replica', { ...REPLICA, on: 'host' }))
        await replica.drainActor()
        const { id } = await nextSetup()
        await (await waitForActor({ where: (actor) => actor.id === id })).drainActor()
        await nextSetup()
        await mesh.startActor('host', { allowSpawn: true, machine: 'second' })
        await first.portal.drainActor()
        expect(await ready(replica.run(predict))).toBe(7)
      },
      { ...SWIFT, maxRestarts: 0 },
    ),
  )

  test(
    'ends at once if it is transient and is cancelled during the set-up of a restart',
    inNursery(async (nursery) => {
      const replica = await ready(nursery.startActor('replica', { ...REPLICA, restart: 'transient' }))
      await using observer = await observeMesh()
      await observer.kill((await observer.members()).find(({ id }) => id === replica.id)!)
      await nextSetup()
      await replica.cancelActor()
      await eventually('it has ended', () => nursery.report.children[0]?.outcome === 'cancelled')
      expect(nursery.report.children).toMatchObject([{ restartCount: 1 }])
    }, SWIFT),
  )

  // Security: Set up an actor that another actor has started
  test('is set up on another host with a large argument and grants, and only by its owner', async () => {
    await using mesh = await openTestMesh({ mesh: 'market', modules: [judge], grants: 'required' })
    const host = await mesh.startActor('host', { allowSpawn: true })
    await mesh.act(() =>
      openNursery(async (nursery) => {
        const starting = nursery.startActor('replica', { ...REPLICA, on: 'host' })
        const { end } = await nextSetup()
        const found = await waitForActor('replica')
        const call = found.run(predict)
        await untilHeld(found, 1)
        const again = async (): Promise<unknown> =>
          await (await waitForActor('replica')).call('greenroom#setUp', 'model#listen', ['models'])
        await expect(again()).rejects.toThrow('may set it up, and only once')
        await expect(host.act(again)).rejects.toThrow("only the actor's own tree")
        end('return')
        await starting
        expect(await call).toBe(7)
        await eventually('it has joined', () => groupMembers('models').length === 1)
        const bytes = new Uint8Array(5_000_000)
        const large = await nursery.startActor('large', { modules: [model], on: 'host', setup: [keep, bytes] })
        expect(await large.run(predict)).toBe(bytes.length)
        nursery.cancel()
      }),
    )
  })
})

test(
  'a service under constant calls reaches no unready replica, while replicas start, restart and fail their set-up',
  inNursery(async (nursery, mesh) => {
    const caller = await mesh.startActor('caller')
    await ready(nursery.startActor('steady', REPLICA))
    let answers = 0
    let isOver = false
    const call = async (): Promise<void> => {
      for (; !isOver; await sleep(1)) answers += (await service('models').run(predict)) / 7
    }
    const calling = Promise.all([call(), caller.act(call), caller.act(call)])
    const endAfterCalls = async (verdict: 'return' | 'throw'): Promise<void> => {
      const { end } = await nextSetup()
      const before = answers
      // A call that went to the new replica would wait, and stop its loop.
      await eventually('calls go on', () => answers > before + 12)
      expect((await Promise.all(findActors('flaky').map((one) => one.stats())))[0]?.served.inFlight).toBe(0)
      end(verdict)
    }
    await Promise.all([failureOf(nursery.startActor('flaky', REPLICA)), endAfterCalls('throw')])
    const [flaky] = await Promise.all([nursery.startActor('flaky', REPLICA), endAfterCalls('return')])
    await flaky.drainActor()
    await endAfterCalls('throw')
    await endAfterCalls('return')
    await eventually('the restarted replica is called', async () => (await flaky.stats()).served.succeeded > 0)
    isOver = true
    await calling
  }, SWIFT),
)

test(
  'a pool gives a worker no task before its set-up has returned, and fails to open if no set-up does',
  inNursery(async () => {
    const options = { modules: [model], setup: REPLICA.setup }
    await openPool({ ...options, size: { max: 1 } }, async (pool) => {
      const task = pool.run(predict)
      const { end } = await nextSetup()
      expect(pool.workers).toEqual([])
      end('return')
      expect(await task).toBe(7)
    })
    const opening = failureOf(openPool({ ...options, size: 1 }, () => {}))
    ;(await nextSetup()).end('throw')
    expect(await opening).toMatchObject({ code: 'BOOT_FAILED', cause: { code: 'TORN' } })
  }),
)

describe('a root', () => {
  test(
    'is called at once with the option groups, and only when it is ready if it joins after its set-up',
    inNursery(async (_nursery, mesh) => {
      await mesh.startActor('eager', { modules: [model], groups: ['eager'] })
      await expect(service('eager').run(predict)).rejects.toThrow('eager is not ready')
      control.early.length = 0

      const root = await mesh.startActor('root', { modules: [model] })
      const call = service('models').run(predict)
      const main = async (): Promise<void> => {
        await load({ size: 2 })
        joinGroup('models')
      }
      await ready(root.act(main))
      expect(await call).toBe(2)
    }),
  )

  test(
    "of a test mesh takes a set-up as a nursery's actor does",
    inNursery(async (_nursery, mesh) => {
      const failing = failureOf(mesh.startActor('failing', REPLICA))
      ;(await nextSetup()).end('throw')
      expect(await failing).toMatchObject({ code: 'BOOT_FAILED', cause: { code: 'TORN' } })
      expect(mesh.actors).toEqual([])
      const root = await ready(mesh.startActor('root', REPLICA))
      expect(groupMembers('models')).toHaveLength(1)
      expect(await root.act(() => currentActor().groups)).toEqual(['models'])
      expect(await root.portal.run(predict)).toBe(7)
    }),
  )

  test(
    'drains without waiting for the set-up of a child',
    inNursery(async (_nursery, mesh) => {
      const root = await mesh.startActor('root', { drainMs: 60_000 })
      const nursery = await holdNursery(root)
      const starting = failureOf(root.act(() => nursery.startActor('replica', REPLICA)))
      await nextSetup()
      await root.leave()
      expect(await starting).toBeInstanceOf(Cancelled)
      expect(control.cleaned).toEqual(['replica'])
    }),
  )
})

/** Never called: tsc checks that the arguments of a set-up must fit its function. */
async function checkTypes(nursery: Nursery): Promise<void> {
  // @ts-expect-error the argument has another type
  await nursery.startActor('a', { setup: [load, 'large'] })
  // @ts-expect-error the argument is missing
  await nursery.startActor('a', { setup: [load] })
  // @ts-expect-error the argument is missing
  await nursery.startActor('a', { setup: load })
  // @ts-expect-error the argument has another type
  await openPool({ modules: [model], setup: [load, 'large'] }, () => {})
}
const _typeChecked = checkTypes
