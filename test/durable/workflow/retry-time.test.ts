import { expect, test } from 'vitest'
import { entity, type Self, type WorkflowRun, waitForActor } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { startAndFail, world } from './retry-support.ts'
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
  const { act } = await serve([job, stamps])
  await act(async () => {
    await startAndFail(job.get('1'))
    broken.clear()
    await retryLater(job.get('1'))
    expect(await job.get('1').result()).toBe(1)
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
