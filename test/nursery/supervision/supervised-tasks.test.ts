import { describe, expect, test } from 'vitest'
import {
  InvalidArgument,
  type LocalTask,
  type Nursery,
  type NurseryOptions,
  openNursery,
  type RestartPolicy,
  sleep,
  type Strategy,
  TooManyRestarts,
} from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { Puppet, stage, swift } from '../fixtures/puppets.ts'
import { useTestMesh } from '../support/test-mesh.ts'
import { fakeClock } from '../../../testing/index.ts'

useTestMesh()

describe('permanent, transient, temporary', () => {
  test.each<[RestartPolicy, 'return' | 'fail', boolean]>([
    ['permanent', 'return', true],
    ['permanent', 'fail', true],
    ['transient', 'return', false],
    ['transient', 'fail', true],
    ['temporary', 'return', false],
    ['temporary', 'fail', false],
  ])('a %s child that ends by "%s" is started again: %s', async (restart, how, again) => {
    using clock = fakeClock()
    await stage({ strategy: 'one-for-one' }, { a: restart }, async ({ puppets, results, nursery }) => {
      const a = puppets['a']!
      a.end(how)
      await clock.advance(60_000)
      if (!again) await results['a']!.result().catch(() => {})
      expect(a.runs).toBe(again ? 2 : 1)
      expect(nursery.cancelled).toBe(false)
      expect(nursery.report.children[0]).toMatchObject({
        restartCount: again ? 1 : 0,
        outcome: again ? 'running' : how === 'fail' ? 'failed' : 'done',
      })
    })
  })

  test('the result of a restarted task is that of its last run', async () => {
    await stage({ strategy: 'one-for-one' }, { a: 'transient' }, async ({ puppets, results }) => {
      puppets['a']!.end('fail')
      await eventually('it runs again', () => puppets['a']!.runs === 2)
      puppets['a']!.end('return')
      expect(await results['a']!.result()).toBe('a returned')
    })
  })

  test('a nursery whose supervised children have all ended for good ends by itself', async () => {
    const value = await openNursery(
      (nursery) => {
        nursery.start(async () => await sleep(10), { restart: 'transient' })
        nursery.start(
          async () => {
            await sleep(10)
            throw new Error('nobody minds')
          },
          { restart: 'temporary' },
        )
        return 'done'
      },
      { strategy: 'one-for-one' },
    )
    expect(value).toBe('done')
  })
})

describe('strategies', () => {
  const all = { a: 'permanent', b: 'permanent', c: 'permanent' } as const

  test.each<[Strategy, string, string]>([
    ['one-for-one', 'b', '-b +b'],
    ['one-for-all', 'b', '-b -c -a +a +b +c'],
    ['one-for-all', 'a', '-a -c -b +a +b +c'],
    ['rest-for-one', 'b', '-b -c +b +c'],
    ['rest-for-one', 'c', '-c +c'],
    ['rest-for-one', 'a', '-a -c -b +a +b +c'],
  ])('%s: %s fails, then %s', async (strategy, failing, expected) => {
    using clock = fakeClock()
    const log = await stage({ strategy }, all, async ({ log, puppets }) => {
      await eventually('all run', () => log.length === 3)
      log.splice(0)
      puppets[failing]!.end('fail')
      await clock.advance(60_000)
      expect(log.join(' ')).toBe(expected)
      log.splice(0)
    })
    // and the end comes in reverse order
    expect(log.join(' ')).toBe('-c -b -a')
  })

  test.each(['one-for-all', 'rest-for-one'] as const)(
    '%s: a temporary bystander ends with the others and does not come back',
    async (strategy) => {
      using clock = fakeClock()
      await stage(
        { strategy, maxRestarts: 1 },
        { a: 'permanent', b: 'temporary' },
        async ({ log, puppets, nursery }) => {
          await eventually('all run', () => log.length === 2)
          puppets['a']!.end('fail')
          await clock.advance(60_000)
          expect(puppets['a']!.runs).toBe(2)
          expect(puppets['b']!.runs).toBe(1)
          expect(nursery.cancelled).toBe(false)
          expect(nursery.report.children[1]).toMatchObject({ name: 'task', outcome: 'cancelled' })
        },
      )
    },
  )

  test.each(['one-for-all', 'rest-for-one'] as const)(
    '%s: a child that fails during its restart triggers the strategy again',
    async (strategy) => {
      const log: string[] = []
      await openNursery(
        async (nursery) => {
          const a = new Puppet('a', log)
          const b = new Puppet('b', log, (run) => run === 2)
          for (const { task } of [a, b]) nursery.start(task, { restart: 'permanent' })
          await eventually('both run', () => log.length === 2)
          a.end('fail')
          await eventually('both run again', () => b.runs === 3)
          expect(a.runs).toBe(strategy === 'one-for-all' ? 3 : 2)
          nursery.cancel()
        },
        { ...swift, strategy, maxRestarts: 3 },
      )
    },
  )

  test('children that are independent do not wait for each other’s backoff', async () => {
    using clock = fakeClock()
    await stage(
      { strategy: 'one-for-one', backoff: { firstMs: 600, maxMs: 600_000 } },
      { a: 'permanent', b: 'permanent' },
      async ({ puppets, log, nursery }) => {
        await eventually('both run', () => log.length === 2)
        puppets['a']!.end('fail')
        puppets['b']!.end('fail')
        // Jitter puts each backoff between 300 and 600 ms.
        await clock.advance(299)
        expect(nursery.report.children.map(({ outcome }) => outcome)).toEqual(['restarting', 'restarting'])
        await clock.advance(301)
        expect([puppets['a']!.runs, puppets['b']!.runs]).toEqual([2, 2])
      },
    )
  })
})

describe('intensity', () => {
  test.each(['one-for-one', 'one-for-all', 'rest-for-one'] as const)(
    '%s: more restarts than allowed fail the nursery, which cancels all and says why',
    async (strategy) => {
      let nursery: Nursery | undefined
      const log: string[] = []
      const error = await failureOf(
        openNursery(
          async (opened) => {
            nursery = opened
            const bystander = new Puppet('bystander', log)
            opened.start(bystander.task, { restart: 'permanent' })
            opened.start(
              () => {
                throw new RangeError('again and again')
              },
              { restart: 'permanent' },
            )
            await sleep(600_000)
          },
          { ...swift, strategy, maxRestarts: 2 },
        ),
      )
      expect(error).toBeInstanceOf(TooManyRestarts)
      expect((error as TooManyRestarts).cause).toBeInstanceOf(RangeError)
      expect((error as TooManyRestarts).message).toContain('more than 2 restarts within 5000 ms')
      expect(log.at(-1)).toBe('-bystander')
      expect(nursery?.report.children.map(({ restartCount, outcome }) => [restartCount, outcome])[1]).toEqual([
        2,
        'failed',
      ])
    },
  )

  test('no restart at all is allowed by maxRestarts: 0', async () => {
    const error = await failureOf(
      openNursery(
        (nursery) => {
          nursery.start(() => Promise.reject(new Error('once')), { restart: 'permanent' })
        },
        { strategy: 'one-for-one', maxRestarts: 0 },
      ),
    )
    expect(error).toBeInstanceOf(TooManyRestarts)
  })

  test('TooManyRestarts has no cause when the child returned normally', async () => {
    const error = await failureOf(
      openNursery((nursery) => void nursery.start(function idle() {}, { restart: 'permanent' }), {
        ...swift,
        strategy: 'one-for-one',
        maxRestarts: 1,
      }),
    )
    expect(error).toBeInstanceOf(TooManyRestarts)
    expect(error).not.toHaveProperty('cause')
    expect((error as Error).message).toBe("'idle' is not restarted: more than 1 restart within 5000 ms would be needed")
  })

  test('restarts further apart than the window never reach the limit', async () => {
    using clock = fakeClock()
    await stage(
      { strategy: 'one-for-one', maxRestarts: 1, withinMs: 60_000 },
      { a: 'permanent' },
      async ({ puppets, nursery }) => {
        await eventually('it runs', () => puppets['a']!.runs === 1)
        for (let run = 2; run <= 5; run++) {
          puppets['a']!.end('fail')
          await clock.advance(60_001)
          expect(puppets['a']!.runs).toBe(run)
        }
        expect(nursery.cancelled).toBe(false)
      },
    )
  })

  test('a child that fails at every start does not keep its supervisor from ending', async () => {
    await openNursery(
      async (nursery) => {
        nursery.start(() => Promise.reject(new Error('always')), { restart: 'permanent' })
        await sleep(100)
        nursery.cancel()
      },
      { strategy: 'rest-for-one', maxRestarts: 10_000, backoff: { firstMs: 0 } },
    )
  })

  test('a failure whose work is still ending does not fail a nursery that is cancelled meanwhile', async () => {
    const { promise: isEnding, resolve } = Promise.withResolvers<void>()
    const steps: string[] = []
    await openNursery(
      async (nursery) => {
        const fail = () => {
          sleep(Infinity).catch(() => resolve())
          steps.push('failed')
          throw new Error('early')
        }
        nursery.start(fail, { restart: 'permanent' })
        await isEnding
        nursery.cancel()
      },
      { strategy: 'one-for-one' },
    )
    expect(steps).toEqual(['failed'])
  })
})

test.each<[NurseryOptions, string]>([
  [{ strategy: 'none-for-one' as Strategy }, "strategy 'none-for-one' is unknown"],
  [{ maxRestarts: -1 }, 'maxRestarts must be a whole number from 0 to 10000'],
  [{ maxRestarts: Number.POSITIVE_INFINITY }, 'maxRestarts must be a whole number'],
  [{ withinMs: 0 }, 'withinMs must be 1 to'],
  [{ withinMs: Number.POSITIVE_INFINITY }, 'withinMs must be 1 to'],
  [{ backoff: { firstMs: -1 } }, 'backoff.firstMs must be 0 to'],
  [{ backoff: { firstMs: 100, maxMs: 50 } }, 'backoff.maxMs must be 100 to'],
])('invalid options %j are refused by name', async (options, message) => {
  const error = await failureOf(openNursery(() => {}, options))
  expect(error).toBeInstanceOf(InvalidArgument)
  expect((error as Error).message).toContain(message)
})

test('the restart options of a child are checked before it starts', async () => {
  await openNursery(async (nursery) => {
    expect(() => nursery.start(() => {}, { restart: 'permanent' })).toThrow('needs a nursery that restarts')
    await expect(nursery.startActor('a', { restart: 'permanent' })).rejects.toThrow('needs a nursery that restarts')
  })
  await openNursery(
    async (nursery) => {
      expect(() => nursery.start(() => {}, { restart: 'prmanent' as RestartPolicy })).toThrow(
        "restart 'prmanent' is unknown",
      )
      await expect(nursery.startActor('a', { graceMs: -10 })).rejects.toThrow('graceMs must be 0 to')
    },
    { strategy: 'one-for-one' },
  )
})

test('TooManyRestarts is thrown once, even if the body awaits the child', async () => {
  const failing = (nursery: Nursery): LocalTask<never> =>
    nursery.start(
      () => {
        throw new RangeError('again')
      },
      { restart: 'permanent' },
    )
  for (const wait of [true, false]) {
    const failure = await failureOf(
      openNursery(
        async (nursery) => {
          const task = failing(nursery)
          if (wait) await task.result()
          else await sleep(600_000)
        },
        { strategy: 'one-for-one', maxRestarts: 0 },
      ),
    )
    expect(failure).toBeInstanceOf(TooManyRestarts)
    expect((failure as Error).cause).toBeInstanceOf(RangeError)
  }
})
