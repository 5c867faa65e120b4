import { expect, onTestFinished, test } from 'vitest'
import { RUN_PAUSE, RUN_QUEUE } from '../../../../durable/admin/builtins.ts'
import { hasStore } from '../../../../durable/routing/store-group.ts'
import { waitForActor, type WorkflowOptions } from '../../../../index.ts'
import { currentRuntime } from '../../../../nursery/runtime/actor-runtime.ts'
import { ask, askStream } from '../../../../rpc/functions/define-builtin.ts'
import { eventually } from '../../../support/eventually.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { links, refuse, SWITCHED } from '../../fixtures/switched-store.ts'
import { declare, gate, range, serve, until } from '../support.ts'

const BY_TENANT: WorkflowOptions = { limits: { by: (tenant) => tenant, atOnce: 2 } }

/** Its first step waits at a gate. */
function declareJob(options: WorkflowOptions = {}) {
  const held = gate()
  const ran: string[] = []
  const job = declare(
    'job',
    async (flow, _tenant?: string | number) => {
      try {
        await flow.step('first', () => held.pass())
        await flow.step('second', () => ran.push(`second ${flow.key}`))
      } catch (error) {
        await flow.shield(() => flow.step('undo', () => ran.push(`undo ${flow.key}`)))
        throw error
      }
    },
    options,
  )
  return { job, held, ran }
}

test.for([{}, { limits: { atOnce: 20 } }])(
  'a pause lets running steps finish, and no replica begins another: %j',
  async (options) => {
    const { job, held, ran } = declareJob(options)
    const { act, log } = await serve([job], { count: 3 })
    const runs = range(13).map((i) => job.get(`${i}`))
    await act(async () => {
      for (const run of runs.slice(1)) await run.start()
      await held.untilArrived(12)
      await job.pause()
      held.open()
      await runs[0]!.start()
      for (const run of runs) await until(run, 'queued')
      expect([held.arrived, ran]).toEqual([12, []])
      await job.resume()
      for (const run of runs) await run.result()
    })
    expect([held.arrived, ran.length, log]).toEqual([13, 13, []])
  },
)

test("a tenant's pause outlasts a restart and holds no other, and resume() ends all pauses", async () => {
  const { job, held, ran } = declareJob(BY_TENANT)
  const { act, replicas, start } = await serve([job])
  held.open()
  for (const tenant of ['acme', 7, '']) await act(() => job.pause(tenant))
  await act(() => job.get('acme').start('acme'))
  await replicas[0]!.leave()
  await start('b')
  await act(async () => {
    await job.get('7').start(7)
    await job.get('empty').start('')
    await job.get('other').start('other')
    await job.get('other').result()
    await job.resume('7')
    await job.get('7').result()
    expect(ran).toEqual(['second other', 'second 7'])
    await job.pause()
    await job.resume()
    for (const key of ['acme', 'empty']) await job.get(key).result()
  })
})

test('a cancel during a pause ends a run that has not begun, and another cleans up after the pause', async () => {
  const { job, held, ran } = declareJob()
  const { act } = await serve([job], { count: 2 })
  const [begun, fresh] = [job.get('begun'), job.get('fresh')]
  await act(async () => {
    await begun.start()
    await held.untilArrived()
    await job.pause()
    await fresh.start()
    for (const run of [begun, fresh]) await run.cancel()
    await until(fresh, 'cancelled')
    expect([await until(begun, 'queued'), ran]).toMatchObject([{ isCancelling: true }, []])
    await job.resume()
    await until(begun, 'cancelled')
  })
  expect(ran).toEqual(['undo begun'])
})

test('a step can pause its own workflow, and its retry then waits', async () => {
  const job = declare('job', (flow): Promise<number> =>
    flow.step('call', async ({ attempt }) => {
      if (attempt > 1) return attempt
      await job.pause()
      throw new Error('the service is down')
    }),
  )
  const { act } = await serve([job], { count: 2 })
  await act(async () => {
    await job.get('1').start()
    await until(job.get('1'), 'queued')
    await job.resume()
    expect(await job.get('1').result()).toBe(2)
  })
})

test('a late attempt of a resume does not undo a later pause', async () => {
  const { job } = declareJob(BY_TENANT)
  const { act } = await serve([job])
  await act(async () => {
    const portal = await waitForActor('a')
    const resume = (id: string) => Array.fromAsync(askStream(portal, RUN_PAUSE, 'resume', 'job', 'acme', undefined, id))
    // The first changes nothing, and the second ends a pause.
    for (const id of ['first', 'second']) {
      await resume(id)
      await job.pause('acme')
      expect(await resume(id)).toEqual([[null]])
      expect(await ask(portal, RUN_QUEUE, 'job')).toMatchObject({ pausedTenants: ['acme'] })
    }
  })
})

test('a pause also asks a replica that has lost its store, and names it if it cannot confirm', async () => {
  const { job } = declareJob(BY_TENANT)
  const { act, replicas, log } = await serve([job], { count: 2, store: SWITCHED })
  onTestFinished(() => links.clear())
  links.set('b', { before: refuse })
  const withStore = () => [...currentRuntime().discovery.state.registry.actors()].filter(hasStore)
  await replicas[0]!.act(() => eventually('only a has its store', () => withStore().length === 1))
  await act(() => job.pause('acme'))
  expect(log).toContainEqual(expect.stringMatching(/\bb\b.* has not confirmed the pauses of job/))
})

test('a pause or a resume with a wrong tenant is refused', async () => {
  const { job } = declareJob(BY_TENANT)
  const plain = declare('plain', () => {})
  const { act } = await serve([job, plain])
  const invalid = { code: 'INVALID_ARGUMENT' }
  await act(async () => {
    for (const args of [[undefined], [null], [NaN], [{}], ['a', 'b']] as unknown as [string][])
      for (const name of ['pause', 'resume'] as const)
        expect(await failureOf(job[name](...args))).toMatchObject(invalid)
    expect(await failureOf(plain.pause('acme'))).toMatchObject({ cause: invalid })
    expect(await failureOf(job.pause('x'.repeat(500_001)))).toMatchObject({ cause: { code: 'LIMIT_EXCEEDED' } })
    await job.pause()
    expect(await failureOf(job.resume('acme'))).toMatchObject({ cause: invalid })
  })
})
