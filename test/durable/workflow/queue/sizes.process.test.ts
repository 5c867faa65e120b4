import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { joinMesh } from '../../../../index.ts'
import { eventually } from '../../../support/eventually.ts'
import { deadline } from '../../../support/headroom.ts'
import { startProgram } from '../../../support/program.ts'
import { useRuntimeDir } from '../../../support/runtime-dir.ts'
import { MESH, sizedJob } from '../fixtures/sized-worker.ts'
import { declare, gate, range, serve, WITHOUT_AUDITS, withoutAudits } from '../support.ts'

const WORKER = new URL('../fixtures/sized-worker.ts', import.meta.url)

const folder = useRuntimeDir()
const patiently = { timeout: deadline(30_000) }

beforeEach(withoutAudits)

test("a tenant's backlog keeps its order beyond the 2,000 runs in memory, while more arrive", patiently, async () => {
  const [held, order] = [gate(), [] as number[]]
  const job = declare('job', (flow, i: number) => flow.step('work', () => held.pass().then(() => order.push(i))), {
    limits: { atOnce: 1 },
  })
  const { act } = await serve([job])
  await act(async () => {
    for (const i of range(2_400)) {
      if (i === 2_200) held.open()
      await job.get(`${i}`).start(i)
    }
    await job.get('2399').result()
  })
  expect(order).toEqual(range(2_400))
})

test('more keys of 1,024 bytes than fit into one row get their slots at once', patiently, async () => {
  const held = gate()
  const job = declare('job', (flow) => flow.step('work', () => held.pass()), { limits: { perMinute: 5_000 } })
  const { act } = await serve([job], { count: 2 })
  const keys = range(1_100).map((i) => `${i}`.padEnd(4) + (i % 2 === 0 ? 'é' : '"x').repeat(510))
  await act(async () => {
    await job.pause()
    await Promise.all(keys.map((key) => job.get(key).start()))
    await job.resume()
  })
  await eventually('all have begun', () => held.arrived >= keys.length, 20_000)
  held.open()
  await expect.poll(() => act(() => job.count({ where: { status: 'done' } })), patiently).toBe(keys.length)
  expect(held.arrived).toBe(keys.length)
})

test('replicas that differ in perReplica each run their own number', patiently, async () => {
  const store = `sqlite:${join(folder.path, 'jobs.db')}`
  await using _caller = await joinMesh(MESH)
  await using first = await startProgram(WORKER, { args: [store, '3'], nodeArgs: WITHOUT_AUDITS })
  await first.waitForLine('serving', 30_000)
  await Promise.all(range(20).map((i) => sizedJob.get(`${i}`).start()))
  await using small = await startProgram(WORKER, { args: [store, '1'], nodeArgs: WITHOUT_AUDITS })
  await using large = await startProgram(WORKER, { args: [store, '7'], nodeArgs: WITHOUT_AUDITS })
  const countSteps = () => [first, small, large].map(({ stdout }) => stdout.filter((line) => line === 'begun').length)
  await expect.poll(countSteps, patiently).toEqual([3, 1, 7])
  expect(await sizedJob.count({ where: { status: 'queued' } })).toBe(9)
})
