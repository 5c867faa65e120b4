import { expect, test } from 'vitest'
import { entity, type Self, type WorkflowRun, waitForActor } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { refusalOf, startAndFail, world } from './retry-support.ts'
import { declare, gate, serve, until } from './support.ts'

const add = (self: Self<number[]>, at: number) => self.state.push(at)
const stamps = entity(import.meta, 'stamps', { add }, { initial: (): number[] => [] })

/** Retries a run once the clock is past its failure, and returns the time of that failure. */
async function retryLater(run: WorkflowRun, status: 'failed' | 'cancelled' = 'failed') {
  const failedAt = (await until(run, status)).endedAt!.getTime()
  await eventually('the clock has moved', () => Date.now() > failedAt + 20)
  await run.retry()
  return failedAt
}

test.each(['run', 'child'])('flow.now() of a %s moves at each retry, and all replays agree', async (which) => {
  const { step, bug, broken } = world('first', 'bug', 'in a group')
  const job = declare('job', async (flow) => {
    const [seen, stored] = [[] as number[], [] as number[]]
    const note = async (name: string) => {
      const now = flow.now()
      seen.push(now)
      stored.push(await flow.step(name, () => bug(name) ?? now, { attempts: 1 }))
    }
    await note('first')
    await note('sound')
    bug()
    await note('after the bug')
    const retried = flow.step('in a group', () => bug('in a group') ?? flow.now(), { attempts: 1 })
    const [inGroup] = await Promise.all([retried, note('beside'), step(flow, 'other')])
    await flow.sleep('replay', 1)
    return { seen, stored, afterRetries: [seen[0]!, seen[2]!, inGroup] }
  })
  const parent = declare('parent', (flow) => flow.call(`job of ${flow.now()}`, job))
  const { act } = await serve([job, parent], { replay: true })
  await act(async () => {
    const run = (which === 'run' ? job : parent).get('1')
    const failures = []
    await run.start()
    for (const fault of broken) {
      await until(run, 'failed')
      broken.delete(fault)
      failures.push(await retryLater(run))
    }
    const { seen, stored, afterRetries } = await run.result()
    expect(seen).toEqual(stored)
    for (const [at, failedAt] of failures.entries()) expect(afterRetries[at]).toBeGreaterThan(failedAt)
  })
})

test('a child that is named by flow.now() goes on, and the block after its start has the new time', async () => {
  const { step, broken, done } = world('send')
  const report = declare('report', async (flow) => [await step(flow, 'write'), await step(flow, 'send')])
  const job = declare('job', async (flow) => {
    let now = 0
    await flow.nursery('reports', async (nursery) => {
      await nursery.start(`${flow.now()}`, report)
      now = flow.now()
    })
    return now
  })
  const { act } = await serve([job, report], { replay: true })
  await act(async () => {
    await startAndFail(job.get('1'))
    broken.clear()
    expect(await retryLater(job.get('1'))).toBeLessThan(await job.get('1').result())
  })
  expect(done).toEqual(['write', 'send'])
})

test('a call to an entity with flow.now() commits once through a retry', async () => {
  const { bug, broken } = world('bug')
  const job = declare('job', (flow) =>
    flow.step('stamp', () => stamps.get('1').run(add, flow.now()).finally(bug), { attempts: 1 }),
  )
  const { act, log } = await serve([job, stamps])
  await act(async () => {
    await startAndFail(job.get('1'))
    broken.clear()
    await retryLater(job.get('1'))
    expect(await job.get('1').result()).toBe(1)
  })
  expect(log.join()).toMatch(/the time from before its retry from flow\.now\(\) \(retry-time/)
})

test('a step that has called an entity without the time gets the new time', async () => {
  const { bug, broken } = world('bug')
  const offer = async (now: () => number) => [await stamps.get('1').run(add, 0), now(), bug()] as const
  const job = declare('job', (flow) => flow.step('offer', () => offer(() => flow.now()), { attempts: 1 }))
  const { act } = await serve([job, stamps])
  await act(async () => {
    await startAndFail(job.get('1'))
    broken.clear()
    const failedAt = await retryLater(job.get('1'))
    const [count, now] = await job.get('1').result()
    expect([count, now > failedAt]).toEqual([1, true])
  })
})

test.each([
  ['moves if all its steps have failed', ['a', 'b'], true],
  ['stays, with a warning, if a step has finished', ['a'], false],
])('a time that was read before a group %s', async (_, faults, isNew) => {
  const { bug, broken } = world(...faults)
  const job = declare('job', async (flow) => {
    const now = flow.now()
    const stored = await Promise.all(
      ['a', 'b'].map((name) => flow.step('offer', () => bug(name) ?? now, { attempts: 1 })),
    )
    await flow.sleep('replay', 1)
    return { now, stored }
  })
  const { act, log } = await serve([job], { replay: true })
  await act(async () => {
    await startAndFail(job.get('1'))
    broken.clear()
    const failedAt = await retryLater(job.get('1'))
    const { now, stored } = await job.get('1').result()
    expect([stored, now > failedAt]).toEqual([[now, now], isNew])
  })
  expect(log.join().includes("retries 'offer#1' with a flow.now() from before")).toBe(!isNew)
})

test('a retry is refused if a finished step of a pool would get another time', async () => {
  const { bug, broken } = world('a')
  const job = declare('job', async (flow) => {
    const [names, errors] = [['a', 'b', 'c', 'd'].values(), [] as unknown[]]
    const work = async (name: string, now: number) => {
      await eventually('the clock has moved', () => Date.now() > now + 20)
      bug(name)
    }
    const worker = async () => {
      for (const name of names) {
        const now = flow.now()
        await flow.step(name, () => work(name, now), { attempts: 1 }).catch((error: unknown) => errors.push(error))
      }
    }
    await Promise.all([worker(), worker()])
    if (errors.length > 0) throw new AggregateError(errors)
  })
  const { act } = await serve([job])
  await act(async () => {
    await startAndFail(job.get('1'))
    broken.clear()
    expect(await refusalOf(job.get('1'))).toMatch(/flow\.now\(\) would have another value/)
  })
})

test('a killed step keeps its time in a retry, so that its call to an entity commits once', async () => {
  const held = gate()
  const job = declare('job', (flow) =>
    flow.step('stamp', async () => {
      const count = await stamps.get('1').run(add, flow.now())
      await held.pass()
      return count
    }),
  )
  const { act } = await serve([job, stamps])
  await act(async () => {
    await job.get('1').start()
    await held.untilArrived()
    await (await waitForActor('a')).call('greenroom#runRepair', 'kill', 'job', '1')
    held.open()
    await retryLater(job.get('1'), 'cancelled')
    expect(await job.get('1').result()).toBe(1)
  })
})
