import { expect, test } from 'vitest'
import {
  Cancelled,
  currentActor,
  DeadlineExceeded,
  entity,
  type Flow,
  InvalidArgument,
  LimitExceeded,
  registerError,
  type Self,
  sleep,
  workflow,
} from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { newFile } from '../store/support.ts'
import { DAY, declare, gate, hang, range, serve, until } from './support.ts'

class Declined extends Error {
  readonly reason = 'funds'
}
registerError(Declined)

test('a finished step never runs again, and a replay returns its value or its error with the class', async () => {
  const ran: string[] = []
  const order = declare('order', async (flow, cents: number) => {
    const charged = await flow.step('charge', () => {
      ran.push('charge')
      return new Map([['cents', cents]])
    })
    const decline = () => {
      ran.push('decline')
      return Promise.reject(new Declined('no'))
    }
    const error = await flow.step('decline', decline, { attempts: 1 }).catch((thrown: unknown) => thrown)
    for (const i of range(40))
      await flow.step('pad', () => {
        ran.push('pad')
        return 'x'.repeat(i * 40)
      })
    const answer = await flow.receive('approval')
    return [charged, error instanceof Declined && error.reason, answer]
  })
  const { act, replicas, start } = await serve([order], { store: `sqlite:${newFile()}` })
  const run = order.get('17')
  expect(await act(async () => [await run.read(), await run.start(5)])).toEqual([{ status: 'new' }, true])
  expect(await act(() => run.start(6))).toBe(false)
  expect(await act(() => until(run, 'waiting'))).toEqual({
    status: 'waiting',
    startedAt: expect.any(Date),
    lastStep: 'pad',
    waitingFor: { type: 'signal', name: 'approval' },
  })
  await replicas[0]!.die()
  await start('b')
  await act(() => run.signal('approval', 'yes'))
  expect(await act(() => run.result())).toEqual([new Map([['cents', 5]]), 'funds', 'yes'])
  expect(ran).toEqual(['charge', 'decline', ...range(40).map(() => 'pad')])
  expect(await act(() => Promise.all([run.signal('approval'), run.cancel()]))).toEqual([false, false])
})

test.each(['die', 'leave'] as const)(
  'a step goes on at another replica with the same id after %s(), and no catch or finally runs for that',
  async (end) => {
    const seen: [string, string, number][] = []
    const caught: unknown[] = []
    const job = declare('job', async (flow) => {
      try {
        const work = async ({ id, attempt }: { id: string; attempt: number }) => {
          if (seen.push([currentActor().name, id, attempt]) === 1) await hang()
          return 'done'
        }
        return await flow.step('work', work, { attempts: 1 })
      } finally {
        caught.push(seen.length)
      }
    })
    const { act, replicas } = await serve([job], { count: 2 })
    await act(() => job.get('1').start())
    const [name, id] = await eventually('it has begun', () => seen[0]!)
    await replicas.find((replica) => replica.name === name)![end]()
    expect(await act(() => job.get('1').result())).toBe('done')
    expect(seen[1]).toEqual([name === 'a' ? 'b' : 'a', id, 2])
    expect(caught).toEqual([2])
  },
  deadline(60_000),
)

test('a drain lets the running step finish, and the next one runs elsewhere', async () => {
  const held = gate()
  const where: string[] = []
  const job = declare('job', async (flow) => {
    await flow.step('first', async () => {
      where.push(currentActor().name)
      return await held.pass()
    })
    await flow.step('second', () => void where.push(currentActor().name))
  })
  const { act, replicas, start } = await serve([job], { drainMs: 20_000 })
  await act(() => job.get('1').start())
  await held.untilArrived()
  const b = await start('b')
  const leaving = replicas[0]!.leave()
  await eventually('a drains', async () => (await replicas[0]!.act(() => currentActor().groups)).length === 0)
  held.open()
  await leaving
  await act(() => job.get('1').result())
  expect(where).toEqual(['a', b.name])
})

test('a step is retried with growing delays, and then throws', async () => {
  using clock = fakeClock()
  const attempts: number[][] = []
  const job = declare('job', async (flow) => {
    await flow.step('flaky', ({ attempt }) => {
      attempts.push([attempt, clock.now()])
      throw new Declined(`attempt ${attempt}`)
    })
  })
  const { act } = await serve([job])
  const run = job.get('1')
  await act(() => run.start())
  expect(await act(() => until(run, 'waiting'))).toMatchObject({
    waitingFor: { type: 'retry', name: 'flaky', error: expect.stringContaining('attempt 1') },
  })
  await clock.advance(10_000)
  expect(attempts).toEqual([
    [1, 0],
    [2, 1_000],
    [3, 3_000],
  ])
  expect(await failureOf(act(() => run.result()))).toEqual(new Declined('attempt 3'))
})

test('a timeout fails an attempt, even one that ignores it, and delayMs can give up', async () => {
  using clock = fakeClock()
  const errors: unknown[] = []
  const delayMs = (error: unknown, attempt: number) => {
    errors.push(error)
    return attempt === 1 && 5
  }
  const job = declare('job', (flow) =>
    flow.step('slow', ({ attempt }) => (attempt === 1 ? hang() : new Promise(() => {})), {
      timeoutMs: 100,
      delayMs,
      attempts: 9,
    }),
  )
  const { act, log } = await serve([job])
  await act(() => job.get('1').start())
  await clock.advance(6_000)
  expect(await failureOf(act(() => job.get('1').result()))).toMatchObject({ code: 'DEADLINE_EXCEEDED', ms: 100 })
  expect(errors).toEqual([expect.any(DeadlineExceeded), expect.any(DeadlineExceeded)])
  expect(log.join('\n')).toContain('currentSignal()')
})

test('the fake clock drives a run of a week, which is deleted after keepMs', async () => {
  using clock = fakeClock()
  const job = declare(
    'job',
    async (flow) => {
      const days: number[] = []
      for (const _ of range(6)) {
        await flow.sleep('a day', DAY)
        days.push(await flow.step('note', () => clock.now() / DAY))
      }
      const late = await flow.receive('answer', { timeoutMs: DAY }).catch((error: unknown) => error)
      return [days, late instanceof DeadlineExceeded && late.ms]
    },
    { keepMs: DAY },
  )
  const { act } = await serve([job], { count: 2 })
  const run = job.get('1')
  await act(() => run.start())
  await clock.advance(7 * DAY)
  expect(await act(() => run.result())).toEqual([[1, 2, 3, 4, 5, 6], DAY])
  await clock.advance(DAY)
  expect(await act(() => Promise.all([run.read(), job.count()]))).toEqual([{ status: 'new' }, 0])
  const missing = failureOf(act(() => run.result()))
  await advanceUntil(clock, 'it has given up', missing)
  expect(await missing).toMatchObject({ code: 'NO_SUCH_RUN' })
})

test('signals are kept in order by name, also before the start', async () => {
  const job = declare('job', async (flow) => [
    await flow.receive('a'),
    await flow.receive('b'),
    await flow.receive('a'),
  ])
  const { act } = await serve([job])
  const run = job.get('1')
  const result = await act(async () => {
    await run.signal('a', 1)
    await run.signal('a', 2)
    await run.start()
    await until(run, 'waiting')
    await run.signal('b', new Date(7))
    return await run.result()
  })
  expect(result).toEqual([1, new Date(7), 2])
})

test('a cancel reaches the running step, every later operation throws, and a shield cleans up', async () => {
  const events: unknown[] = []
  const job = declare('job', async (flow) => {
    try {
      await flow.step('work', () => {
        events.push('begun')
        return hang(() => events.push('aborted'))
      })
    } finally {
      events.push(await flow.sleep('later', 1).catch((error: unknown) => error instanceof Cancelled))
      await flow.shield(() =>
        flow.step('clean up', async () => {
          await sleep(1)
          events.push('cleaned')
        }),
      )
    }
  })
  const { act } = await serve([job], { count: 2 })
  const run = job.get('1')
  await act(() => run.start())
  await eventually('it has begun', () => events.length > 0)
  expect(await act(() => run.cancel())).toBe(true)
  expect(await failureOf(act(() => run.result()))).toBeInstanceOf(Cancelled)
  expect(events).toEqual(['begun', 'aborted', true, 'cleaned'])
  expect(await act(() => run.read())).toMatchObject({ status: 'cancelled', endedAt: expect.any(Date) })
})

test('a cancel reaches steps whose keys have moved to other replicas', async () => {
  const held = gate()
  let aborted = 0
  const job = declare('job', (flow) => flow.step('work', () => held.pass().finally(() => aborted++)))
  const { act, start } = await serve([job])
  const runs = range(12).map((i) => job.get(`${i}`))
  await act(() => Promise.all(runs.map((run) => run.start())))
  await held.untilArrived(12)
  await Promise.all([start('b'), start('c')])
  await act(() => Promise.all(runs.map((run) => run.cancel())))
  await act(() => Promise.all(runs.map((run) => until(run, 'cancelled'))))
  expect([held.arrived, aborted]).toEqual([12, 12])
})

test('a run waits for a step that ignores its cancel, and keeps its result', async () => {
  const finish = Promise.withResolvers<string>()
  let hasBegun = false
  const job = declare('job', async (flow) => {
    const receipt = await flow.step('charge', () => {
      hasBegun = true
      return finish.promise
    })
    return await flow.step('ship', () => 'shipped').catch(() => `refund ${receipt}`)
  })
  const { act } = await serve([job])
  const run = job.get('1')
  await act(() => run.start())
  await eventually('it has begun', () => hasBegun)
  await act(() => run.cancel())
  expect(await act(() => run.read())).toMatchObject({ status: 'running', isCancelling: true })
  finish.resolve('r1')
  expect(await act(() => run.result())).toBe('refund r1')
})

test('equal calls of an entity in two steps both count, and an entity starts and cancels runs', async () => {
  const add = (self: Self<number>) => ++self.state
  const begin = (self: Self<number>, key: string): void => self.start(job.get(key), 2)
  const both = (self: Self<number>, key: string): void => {
    self.cancel(job.get(key))
    self.start(job.get(key), 2)
  }
  const fail = (self: Self<number>, key: string): never => {
    begin(self, key)
    throw new Error('rolled back')
  }
  const counters = entity({ url: import.meta.url }, 'counter', { add, begin, both, fail }, { initial: () => 0 })
  const job = declare('job', async (flow: Flow, times: number): Promise<number[]> => {
    const counts = []
    for (const _ of range(times)) counts.push(await flow.step('add', () => counters.get(flow.key).run(add)))
    await flow.receive('go on')
    return counts
  })
  const { act } = await serve([job, counters], { count: 2 })
  await act(async () => {
    await failureOf(counters.get('x').run(fail, 'never'))
    await counters.get('x').run(begin, 'one')
    await counters.get('x').run(both, 'two')
    await job.get('one').signal('go on')
    expect(await job.get('one').result()).toEqual([1, 2])
    await until(job.get('two'), 'cancelled')
    expect(await job.get('never').read()).toEqual({ status: 'new' })
  })
})

test.each<[string, (flow: Flow, effect: () => void) => unknown, RegExp, number]>([
  ['a promise for a function', (flow) => flow.step('a', Promise.resolve() as never), /function/, 0],
  ['a sleep without a name', (flow) => flow.sleep(5 as never, undefined as never), /name/, 0],
  ['an invalid date', (flow) => flow.sleep('a', new Date('x')), /Date/, 0],
  ['a misspelt option', (flow, effect) => flow.step('a', effect, { atempts: 2 } as never), /attempts/, 0],
  ['a return value that is no data', (_flow, effect) => effect, /result of job/, 0],
])('%s fails the run with the cure', async (_, fn, cure, effects) => {
  let count = 0
  const job = declare('job', (flow) =>
    fn(flow, () => {
      count += 1
    }),
  )
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  const error = await failureOf(act(() => job.get('1').result()))
  expect(error).toBeInstanceOf(InvalidArgument)
  expect((error as Error).message).toMatch(cure)
  expect(count).toBe(effects)
})

test('values and signals have limits, and a refusal changes nothing', async () => {
  const big = 'x'.repeat(1_000_000)
  const job = declare('job', async (flow, text: string) => {
    const tooBig = await flow.step('big', () => big + big).catch((error: unknown) => error instanceof LimitExceeded)
    const signal = await flow.receive<string>('s')
    return (await flow.step('echo', () => text)).length === signal.length && tooBig ? text : ''
  })
  const { act } = await serve([job])
  const run = job.get('1')
  await act(async () => {
    const limitOf = async (call: Promise<unknown>) => ((await failureOf(call)) as { cause: LimitExceeded }).cause.limit
    expect(await limitOf(run.start(big + big))).toBe('MAX_RUN_VALUE_BYTES')
    expect(await limitOf(run.signal('s', big + big))).toBe('MAX_RUN_VALUE_BYTES')
    await run.start(big)
    await run.signal('s', big)
    expect((await run.result()) === big).toBe(true)
  })
})

test.each<[unknown[], RegExp]>([
  [['a b', () => {}], /letters/],
  [['job', {}], /function/],
  [['job', () => {}, { limit: {} }], /limits/],
  [['job', () => {}, { limits: { by: () => '' } }], /atOnce/],
  [['job', () => {}, { limits: { atOnce: 0 } }], /atOnce/],
  [['job', () => {}, { changes: { removed: 'ship' } }], /removed/],
  [['job', () => {}, { allow: async () => true }], /async/],
])('workflow(%j) is refused', (args, cure) => {
  expect(() => (workflow as (...given: unknown[]) => unknown)({ url: import.meta.url }, ...args)).toThrow(cure)
})

test('a step that succeeds while its replica stops does not run again', async () => {
  let attempts = 0
  const job = declare('job', (flow) => flow.step('work', () => ++attempts === 1 && hang().catch(() => 'finished')))
  const { act, replicas, start } = await serve([job])
  await act(() => job.get('1').start())
  await expect.poll(() => attempts).toBe(1)
  await replicas[0]!.leave()
  await start('b')
  expect([await act(() => job.get('1').result()), attempts]).toEqual(['finished', 1])
})
