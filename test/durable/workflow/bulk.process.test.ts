import { expect, test } from 'vitest'
import { joinMesh } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startAndFail, world } from './retry-support.ts'
import { declare, range } from './support.ts'

useRuntimeDir()
const runs = (...args: string[]) => greenroom('runs', ...args, '--mesh', 'shop')

test('the command says how many runs it will touch, retries or cancels them, and names those that it cannot', async () => {
  const { step, bug, broken, done } = world('save', 'bug 7')
  const job = declare('job', async (flow) => {
    await step(flow, 'read')
    bug(`bug ${flow.key}`)
    await step(flow, 'save')
    await flow.receive('go')
  })
  await using _ = await joinMesh({ mesh: 'shop', store: 'memory:', modules: [job], logLevel: 'silent' })
  const untilCount = (status: 'failed' | 'waiting' | 'cancelled', count: number) =>
    eventually(`${count} are ${status}`, async () => (await job.count({ where: { status } })) === count)
  await Promise.all(range(520).map((at) => job.get(`${at}`).start()))
  await untilCount('failed', 520)
  broken.delete('save')

  for (const slip of [[], ['--prefix', ''], ['--status', 'faild'], ['1', '--dry-run', '--from-start']])
    expect(await runs('retry', 'job', ...slip)).toMatchObject({ code: 2 })
  expect(await runs('retry', 'job', '--status', 'failed,stuck', '--dry-run')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/519 of 520.*1 refused/),
    stderr: expect.stringMatching(/7.*still throws/),
  })
  expect(await runs('retry', 'job', '1', '--dry-run')).toMatchObject({ code: 0 })
  expect(await runs('retry', 'job', '7', '--dry-run')).toMatchObject({ code: 1 })
  expect(await runs('retry', 'job', '--status', 'failed')).toMatchObject({
    code: 1,
    stdout: 'retrying 520 runs of job\n519 of 520 retried, 1 refused',
    stderr: expect.stringMatching(/7.*still throws/),
  })
  broken.clear()
  expect(await runs('retry', 'job', '7', '--from', 'read')).toMatchObject({ code: 0 })
  await untilCount('waiting', 520)
  expect(done).toHaveLength(2 * 520 + 1)
  expect((await runs('show', 'job', '7')).stdout).toMatch(/retried --from "read".*\n.*step read/)
  expect((await runs('show', 'job', '1')).stdout).toMatch(/step read.*\n.*retried.*\n.*step save/)

  expect(JSON.parse((await runs('cancel', 'job', '--prefix', '51', '--json')).stdout)).toMatchObject({
    total: 11,
    changed: 11,
  })
  await untilCount('cancelled', 11)
})

test('a reason that many runs share is printed once, and says that going back changes their idempotency keys', async () => {
  const payroll = declare('payroll', async (flow) => {
    try {
      await flow.step('pay', () => Promise.reject(new Error('the bank is down')), { attempts: 1 })
    } catch (error) {
      await flow.shield(() => flow.step('mark', () => {}))
      throw error
    }
  })
  await using _ = await joinMesh({ mesh: 'shop', store: 'memory:', modules: [payroll], logLevel: 'silent' })
  await Promise.all(range(12).map((at) => payroll.get(`${at}`).start()))
  await eventually('all have failed', async () => (await payroll.count({ where: { status: 'failed' } })) === 12)

  const { code, stderr } = await runs('retry', 'payroll', '--status', 'failed')
  expect(code).toBe(1)
  expect(stderr.match(/--ignore-clean-up.*new idempotency keys/g)).toHaveLength(1)
})

test("the command prints what a retry must assume of a child's loop, also in a dry run", async () => {
  const { step, bug, broken } = world('b')
  const loop = declare('loop', async (flow) => {
    for (const customer of ['a', 'b']) {
      bug(customer)
      await step(flow, 'charge', customer)
    }
  })
  const job = declare('job', (flow) => flow.nursery('all', (nursery) => nursery.start('one', loop)))
  await using _ = await joinMesh({ mesh: 'shop', store: 'memory:', modules: [job, loop], logLevel: 'silent' })
  await startAndFail(job.get('1'))
  broken.clear()

  const warning = expect.stringContaining("it has the child 'all#1/one', which goes on at 'charge#2'")
  expect(await runs('retry', 'job', '--status', 'failed', '--dry-run')).toMatchObject({ code: 0, stderr: warning })
  expect(JSON.parse((await runs('retry', 'job', '1', '--dry-run', '--json')).stdout)).toMatchObject({ warning })
  expect(await runs('retry', 'job', '1')).toMatchObject({ code: 0, stderr: warning })
})
