import { expect, onTestFinished, test, vi } from 'vitest'
import { RunFinder } from '../../../../durable/workflow/format/run-finder.ts'
import { waitForActor } from '../../../../index.ts'
import { readVitals } from '../../../../observe.ts'
import { StoreFailed } from '../../../../store.ts'
import { fakeClock } from '../../../../testing/index.ts'
import { deadline } from '../../../support/headroom.ts'
import { DAY, declare, serve, until } from '../support.ts'

const PATIENT = { timeout: deadline(10_000) }

/** What these replicas report. Call it as an actor. */
async function queuesOf(...names: string[]) {
  const all = await Promise.all(names.map(async (name) => await readVitals(await waitForActor(name), { brief: true })))
  return all.flatMap(({ entities }) => entities![0]!.runs!.queue ?? [])
}

test('one replica reports a queue, and a failed read gives no depth', async () => {
  const job = declare('job', () => {})
  const { act } = await serve([job], { count: 2 })
  const read = () => act(() => queuesOf('a', 'b'))
  const pauses = { isAll: true, tenantCount: 0, tenants: [] }
  await act(() => job.pause())
  await expect.poll(read, PATIENT).toEqual([{ depth: 0, oldestMs: 0, pauses }])
  for (const key of 'xyz') await act(() => job.get(key).start())
  await expect.poll(read, PATIENT).toEqual([{ depth: 3, oldestMs: expect.any(Number), pauses }])
  const count = vi.spyOn(RunFinder.prototype, 'count').mockRejectedValue(new StoreFailed('it is down'))
  onTestFinished(() => count.mockRestore())
  await expect.poll(read, PATIENT).toEqual([{ pauses }])
})

test('the age counts from when a run was last queued', async () => {
  using clock = fakeClock()
  const job = declare('job', (flow) => flow.sleep('a week', 7 * DAY))
  const { act } = await serve([job])
  await act(() => job.get('sleeper').start())
  await clock.advance(6 * DAY)
  await act(() => job.pause())
  await act(() => job.get('fresh').start())
  await clock.advance(2 * DAY)
  await act(() => until(job.get('sleeper'), 'queued'))
  await expect.poll(() => act(() => queuesOf('a')), PATIENT).toMatchObject([{ depth: 2, oldestMs: 2 * DAY }])
})
