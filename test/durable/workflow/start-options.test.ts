import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { kinds } from '../../../durable/kind/kind.ts'
import { replicaHere } from '../../../durable/replica/replica-state.ts'
import { refOf } from '../../../durable/workflow/format/local-calls.ts'
import {
  Cancelled,
  entity,
  InvalidArgument,
  type RunStartOptions,
  type Self,
  type WorkflowOptions,
} from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { declare, gate, range, serve, until } from './support.ts'

const MINUTE = 60_000
const REPLACE = { replace: true }
const DEBOUNCE = { delayMs: MINUTE, replace: true }

/** Serves a job that records its text. One whose text begins with 'held' waits for the gate. */
async function serveJob(options: WorkflowOptions) {
  const begun: string[] = []
  const held = gate()
  const job = declare(
    'job',
    async (flow, text: string): Promise<unknown> => {
      await flow.step('work', async () => {
        begun.push(text)
        if (text.startsWith('held')) await held.pass()
      })
      if (text.endsWith('fails')) throw new Error('it fails')
      if (text.endsWith('restarts')) return flow.restart('restarted')
      if (text === 'time') return flow.now()
      return text === 'receives' ? [await flow.receive('note'), await flow.receive('note')] : text
    },
    options,
  )
  const send = (self: Self<object>, startOptions: RunStartOptions, ...texts: string[]) => {
    for (const text of texts) {
      if (text === 'cancel') self.cancel(job.get('1'))
      else self.start(job.get('1').with(startOptions), text)
    }
  }
  const senders = entity({ url: import.meta.url }, 'sender', { send }, { initial: () => ({}) })
  const sendStarts = (startOptions: RunStartOptions, ...texts: string[]) =>
    senders.get('1').run(send, startOptions, ...texts)
  return { job, run: job.get('1'), begun, held, sendStarts, ...(await serve([job, senders])) }
}

describe.each([{}, { limits: { atOnce: 1 } }])('with %j', (options) => {
  test('a delayed run shows its time, holds nothing until then, and outlasts its replica', async () => {
    using clock = fakeClock()
    const { job, run, begun, act, replicas, start } = await serveJob(options)
    await act(async () => {
      expect(await run.with({ delayMs: MINUTE }).start('late')).toBe(true)
      expect(await run.with({ delayMs: 1 }).start('duplicate')).toBe(false)
      const { startedAt, waitingFor } = await until(run, 'waiting')
      expect(waitingFor!.type).toBe('delay')
      expect(Number(waitingFor!.until) - Number(startedAt)).toBeCloseTo(MINUTE, -1)
      await job.get('2').start('prompt')
      await job.get('2').result()
    })
    await replicas[0]!.leave()
    await start('b')
    await clock.advance(MINUTE - 1_000)
    expect(begun).toEqual(['prompt'])
    await clock.advance(1_000)
    expect(await act(() => run.result())).toBe('late')
  })

  test('a debounce runs once after its last delay, with the last arguments and all signals', async () => {
    using clock = fakeClock()
    const { run, begun, act } = await serveJob(options)
    await act(async () => {
      await run.signal('note', 'early')
      const result = run.result()
      for (const text of ['a'.repeat(5_000), 'b', 'c', 'receives']) {
        expect(await run.with(DEBOUNCE).start(text)).toBe(true)
        if (text === 'b') await run.signal('note', 'between')
        await clock.advance(MINUTE / 2)
      }
      expect(begun).toEqual([])
      await clock.advance(MINUTE / 2)
      expect(await result).toEqual(['early', 'between'])
    })
    expect(begun).toEqual(['receives'])
  })

  test('a cancel ends a delayed run without its code, and replace starts the key again', async () => {
    const { run, begun, act } = await serveJob(options)
    await act(async () => {
      await run.with(DEBOUNCE).start('never')
      expect(await run.cancel()).toBe(true)
      await expect(run.result()).rejects.toThrow(Cancelled)
      for (const text of ['a', 'b']) {
        await run.with(REPLACE).start(text)
        expect(await run.result()).toBe(text)
      }
    })
    expect(begun).toEqual(['a', 'b'])
  })

  test.each(['held', 'held and fails', 'held and restarts'])(
    'one successor with the newest arguments follows a run that is %s',
    async (text) => {
      const { run, begun, held, act } = await serveJob(options)
      const large = 'x'.repeat(999_000)
      await act(async () => {
        await run.start(text)
        await held.untilArrived()
        const result = run.result()
        for (const next of ['dropped', large]) await run.with(REPLACE).start(next)
        expect(await run.read()).toMatchObject({ status: 'running', hasSuccessor: true })
        held.open()
        expect(await result).toBe(large)
      })
      expect(begun.filter((one) => one !== 'restarted')).toEqual([text, large])
    },
  )

  test('a successor keeps its delay, also with a keepMs of 0', async () => {
    using clock = fakeClock()
    const { run, begun, held, act } = await serveJob({ ...options, keepMs: 0 })
    await act(async () => {
      await run.start('held')
      await held.untilArrived()
      await run.with(DEBOUNCE).start('next')
      held.open()
      await until(run, 'waiting')
      await clock.advance(MINUTE - 1_000)
      expect(begun).toEqual(['held'])
      await advanceUntil(clock, 'the successor begins', () => begun.includes('next'))
    })
  })

  test('a cancel drops the successor', async () => {
    const { run, held, act } = await serveJob(options)
    await act(async () => {
      await run.start('held')
      await held.untilArrived()
      await run.with(REPLACE).start('next')
      await run.cancel()
      await expect(run.result()).rejects.toThrow(Cancelled)
    })
  })

  test('self.start debounces, also after a cancel of a key that was never started', async () => {
    using clock = fakeClock()
    const { run, begun, sendStarts, act } = await serveJob(options)
    await act(async () => {
      await sendStarts(DEBOUNCE, 'cancel', 'a', 'b', 'time')
      const { waitingFor } = await until(run, 'waiting')
      await clock.advance(MINUTE + 1)
      expect(Number(await run.result())).toBeGreaterThanOrEqual(Number(waitingFor!.until))
    })
    expect(begun).toEqual(['time'])
  })
})

test('a delayed run joins its queue at its due time', async () => {
  using clock = fakeClock()
  const { job, run, begun, held, act } = await serveJob({ limits: { atOnce: 1 } })
  await act(async () => {
    await run.with({ delayMs: MINUTE }).start('delayed')
    for (const text of ['held', 'before']) await job.get(text).start(text)
    await held.untilArrived()
    await clock.advance(MINUTE + 1_000)
    await until(run, 'queued')
    await job.get('after').start('after')
    held.open()
    await job.get('after').result()
  })
  expect(begun).toEqual(['held', 'before', 'delayed', 'after'])
})

test('a queued run gets the tenant and the fields of its new arguments', async () => {
  const limits = { atOnce: 1, by: (text: string) => text[0]! }
  const { job, run, held, act } = await serveJob({ limits, fields: ({ args: [text] }) => ({ text }) })
  await act(async () => {
    await job.get('2').start('held')
    await held.untilArrived()
    await run.start('here')
    await run.with(REPLACE).start('there')
    expect(await run.result()).toBe('there')
    expect(await job.count({ where: { text: 'there' } as never })).toBe(1)
  })
})

test('a start with options is checked like any other, and changes nothing if it is refused', async () => {
  const { run, held, act } = await serveJob({ args: [z.string().trim()] })
  for (const wrong of [{ delayMs: NaN }, { delayMs: Infinity }, { delay: 1 }, { replace: 'yes' }])
    expect(() => run.with(wrong as never)).toThrow(InvalidArgument)
  await act(async () => {
    await run.with(REPLACE).start(' held ')
    await held.untilArrived()
    await expect(run.with(REPLACE).start(7 as never)).rejects.toMatchObject({ cause: { argument: 1 } })
    await expect(run.with(REPLACE).start('x'.repeat(1_010_000))).rejects.toMatchObject({
      cause: { code: 'LIMIT_EXCEEDED' },
    })
    held.open()
    expect(await run.result()).toBe('held')
  })
})

test('a step that is tried again replaces a run once', async () => {
  const { run, begun, mesh, act } = await serveJob({ limits: { atOnce: 1 } })
  const replaceAndFail = async ({ attempt }: { attempt: number }) => {
    await run.with(REPLACE).start('once')
    await run.result()
    if (attempt < 3) throw new Error('not yet')
  }
  const outer = declare('outer', (flow) => flow.step('replace', replaceAndFail, { delayMs: 0 }))
  await mesh.startActor('outer', { modules: [outer] })
  await act(() => outer.get('1').start())
  await act(() => outer.get('1').result())
  expect(begun).toEqual(['once'])
})

test('a replacement that is delivered after a later one is dropped', async () => {
  const { run, act, replicas } = await serveJob({})
  const origin = { order: [1_000 * (Date.now() - MINUTE)] } as const
  await act(() => run.with(REPLACE).start('later'))
  await replicas[0]!.act(() =>
    replicaHere().runs.calls.call(refOf(kinds.get('job')!, '1'), '$beginWith', ['earlier'], origin, {
      delayMs: 0,
      replace: true,
    }),
  )
  expect(await act(() => run.result())).toBe('later')
})

test("a replacement right after a kill lets the kill reach the run's children", async () => {
  const child = declare('child', (flow, waits: boolean) => (waits ? flow.receive('never') : 'done'))
  const job = declare('job', (flow, waits: boolean) => flow.call('child', child, waits))
  const { act, replicas } = await serve([job, child])
  await act(() => job.get('1').start(true))
  await eventually('the child waits', () => act(() => child.count({ where: { status: 'waiting' } })))
  await replicas[0]!.act(async () => {
    const { calls } = replicaHere().runs
    const ref = refOf(kinds.get('job')!, '1')
    await Promise.all([
      calls.call(ref, '$stop', 'kill', { by: 'a test', why: 'it hangs' }),
      calls.call(ref, 'startWith', REPLACE, false),
    ])
  })
  expect(await act(() => job.get('1').result())).toBe('done')
})

test('replacements at any moment of a run end with the last arguments', async () => {
  const { run, begun, act, start } = await serveJob({ limits: { atOnce: 2 } })
  await start('b')
  await act(async () => {
    for (const index of range(200)) await run.with(REPLACE).start(`${index}`)
    expect(await run.result()).toBe('199')
  })
  expect(begun).toEqual([...new Set(begun)].toSorted((a, b) => Number(a) - Number(b)))
})

test.each([
  ['skipWhileOpen', 1],
  ['skip', 3],
] as const)('a schedule with %s starts %i of 3 times while its first run is open', async (overlap, count) => {
  using clock = fakeClock()
  const keys: string[] = []
  const job = declare('job', (flow) => flow.receive('end'))
  const plan = (self: Self<object>) => {
    keys.push(self.scheduledAt!.toISOString())
    self.start(job.get(keys.at(-1)!))
  }
  const schedules = { plan: { cron: '* * * * *', overlap } }
  const { act } = await serve([
    job,
    entity({ url: import.meta.url }, 'planner', { plan }, { initial: () => ({}), schedules }),
  ])
  await clock.advance(3 * MINUTE)
  await expect.poll(() => keys).toHaveLength(count)
  await act(() => job.get(keys[0]!).signal('end'))
  await act(() => job.get(keys[0]!).result())
  await clock.advance(MINUTE)
  await eventually('the next time runs', () => keys.length === count + 1)
})
