import { describe, expect, test } from 'vitest'
import {
  cancelScope,
  Cancelled,
  failAfter,
  type LocalTask,
  type Nursery,
  type NurseryOptions,
  type Portal,
  sleep,
  waitForActor,
  watchActors,
} from '../../index.ts'
import { failureOf } from '../support/failure-of.ts'
import { actors, countForever, fail, sleepLong, whoAmI } from './fixtures/actors.ts'
import { openPatientNursery } from './support/patient-nursery.ts'
import { useTestMesh } from './support/test-mesh.ts'

useTestMesh()

describe('every wait is a cancel point that throws the reason of its scope', () => {
  const waits: [string, (portal: Portal<unknown>) => Promise<unknown>][] = [
    ['sleep', async () => await sleep(600_000)],
    ['waitForActor', async () => await waitForActor('gretchen')],
    [
      'watchActors',
      async () => {
        for await (const _ of watchActors('gretchen'));
      },
    ],
    ['a call', async (portal) => await portal.run(sleepLong)],
    [
      'a stream that waits for its next item',
      async (portal) => {
        for await (const _ of portal.run(countForever)) await sleep(1)
      },
    ],
    [
      'a nursery with a task',
      async () => await openPatientNursery((nursery) => void nursery.start(() => sleep(600_000))),
    ],
    [
      'a nursery with an actor',
      async () =>
        await openPatientNursery(async (inner) => {
          await inner.startActor('inner')
        }),
    ],
  ]

  test.each(waits)('%s', async (_, wait) => {
    await openPatientNursery(async (nursery) => {
      const portal = await nursery.startActor('actor', { modules: [actors] })
      let outcome: unknown
      const { cancelled } = await cancelScope(async (scope) => {
        setTimeout(() => scope.cancel('the scene is over'), 200)
        outcome = await failureOf(wait(portal))
        expect(outcome).toBe(scope.signal.reason)
        throw outcome
      })
      expect(cancelled).toBe(true)
      expect(outcome).toBeInstanceOf(Cancelled)
      expect(outcome).toMatchObject({ by: 'test', why: 'the scene is over' })
      nursery.cancel()
    })
  })

  test.each(waits)('a loop that swallows the cancel still yields to the event loop: %s', async (_, wait) => {
    await openPatientNursery(async (nursery) => {
      const portal = await nursery.startActor('actor', { modules: [actors] })
      await cancelScope(async (scope) => {
        scope.cancel()
        let others = false
        setTimeout(() => {
          others = true
        }, 1)
        for (let round = 0; round < 100_000 && !others; round++) await wait(portal).catch(() => {})
        expect(others).toBe(true)
      })
      nursery.cancel()
    })
  })
})

test.each(['one-cancels-all', 'one-for-one'] as const)(
  'an actor started in a cancelled scope is cancelled: %s',
  async (strategy) => {
    await openPatientNursery(
      async (nursery) => {
        const { cancelled } = await cancelScope(async (scope) => {
          scope.cancel()
          await nursery.startActor('late')
        })
        expect(cancelled).toBe(true)
        expect(nursery.report.children).toMatchObject([{ name: 'late', outcome: 'cancelled' }])
      },
      { strategy },
    )
  },
)

describe('the result of', () => {
  type Act = (message: string) => unknown
  const children: [string, NurseryOptions, (nursery: Nursery, act: Act) => Promise<LocalTask<unknown>>][] = [
    ['a task', {}, async (nursery, act) => nursery.start(() => act('oops'))],
    [
      'a supervised task',
      { strategy: 'one-for-one' },
      async (nursery, act) => nursery.start(() => act('oops'), { restart: 'temporary' }),
    ],
    ['a one-shot', {}, async (nursery, act) => await nursery.runInActor('one-shot', act, 'oops')],
  ]

  test.each(children)('%s is a cancel point: the wait ends, the child goes on', async (_, options, start) => {
    await openPatientNursery(async (nursery) => {
      const child = await start(nursery, sleepLong)
      const late = await failureOf(failAfter(20, async () => await child.result()))
      expect(late).toMatchObject({ code: 'DEADLINE_EXCEEDED', message: expect.stringContaining('for the result of') })
      await cancelScope(async (scope) => {
        const waiting = failureOf(child.result())
        scope.cancel('the scene is over')
        expect(await waiting).toBe(scope.signal.reason)
        let others = false
        setTimeout(() => {
          others = true
        }, 1)
        for (let round = 0; round < 100_000 && !others; round++) await child.result().catch(() => {})
        expect(others).toBe(true)
      })
      expect(nursery.report.children[0]).toMatchObject({ outcome: 'running' })
      nursery.cancel()
    }, options)
  })

  test.each(children)('%s that has ended can be read in a cancelled scope', async (_, options, start) => {
    await openPatientNursery(async (nursery) => {
      const child = await start(nursery, whoAmI)
      const value = await child.result()
      expect(value).toHaveProperty('name')
      await cancelScope(async (scope) => {
        const asked = child.result()
        scope.cancel()
        expect(await asked).toBe(value)
        expect(await child.result()).toBe(value)
      })
    }, options)
  })

  test.each(children)('%s that fails is always the same error object', async (_, options, start) => {
    let child: LocalTask<unknown> | undefined
    let heard: unknown
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        child = await start(nursery, fail)
        // whom nobody waits for is still the nursery's
        void child.result()
        heard = await failureOf(child.result())
        expect(await failureOf(child.result())).toBe(heard)
        throw heard
      }, options),
    )
    expect(heard).not.toBeInstanceOf(Cancelled)
    expect(error).toBe(heard)
    expect(await failureOf(child!.result())).toBe(heard)
  })
})

test.each(['sold out', 404, undefined])(
  'tasks that throw equal values count as separate failures: %s',
  async (value) => {
    const sellOut = async (): Promise<never> => {
      await Promise.resolve()
      throw value
    }
    const of = async (body: (nursery: Nursery) => unknown): Promise<unknown> =>
      await openPatientNursery(body).then(
        () => 'it has not failed',
        (error: unknown) => error,
      )
    const both = await of((nursery) => [nursery.start(sellOut), nursery.start(sellOut)])
    expect(both).toBeInstanceOf(AggregateError)
    expect((both as AggregateError).errors).toEqual([value, value])
    // who waits for one passes on the same failure
    expect(await of(async (nursery) => await nursery.start(sellOut).result())).toBe(value)
  },
)

test('local tasks and actors in one nursery end together, whichever fails first', async () => {
  for (const failing of ['task', 'actor'] as const) {
    const ended: string[] = []
    const error = await failureOf(
      openPatientNursery(async (nursery) => {
        const portal = await nursery.startActor('actor', { modules: [actors] })
        nursery.start(async () => {
          try {
            await portal.run(sleepLong)
          } finally {
            ended.push('the call of a task')
          }
        })
        if (failing === 'actor') await nursery.runInActor('failing', fail, 'first')
        else
          nursery.start(async () => {
            await sleep(50)
            throw new RangeError('first')
          })
        try {
          await sleep(600_000)
        } finally {
          ended.push('the block')
        }
      }),
    )
    const first = failing === 'task' ? error : (error as Error).cause
    expect(first).toMatchObject({ name: 'RangeError', message: 'first' })
    expect(ended.toSorted()).toEqual(['the block', 'the call of a task'])
  }
})
