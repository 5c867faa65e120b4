import { expect, test } from 'vitest'
import { type BulkReport, sleep } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { world } from './retry-support.ts'
import { declare, range, serve } from './support.ts'

test('a retry of many keeps the limits, meets no run twice, reports refusals, and can be interrupted and repeated', async () => {
  const { effect, bug, broken, done } = world('job', 'bug')
  const load = { now: 0, most: 0 }
  const work = async ({ id }: { id: string }) => {
    load.most = Math.max(load.most, ++load.now)
    await sleep(1).finally(() => load.now--)
    effect('job', id)
  }
  const job = declare('job', (flow) => (flow.key === '7' ? bug() : flow.step('work', work, { attempts: 1 })), {
    limits: { atOnce: 5 },
  })
  const { act, log } = await serve([job], { count: 2 })
  const where = { status: 'failed' } as const
  await act(async () => {
    const untilAllFail = () => eventually('all have failed', async () => (await job.count({ where })) === 80)
    await Promise.all(range(80).map((at) => job.get(`${at}`).start()))
    await untilAllFail()
    const reports: BulkReport[] = []
    const refusals = [{ key: '7', reason: expect.stringContaining('still throws') }]
    expect(await job.retry({ where, onProgress: (report) => reports.push(report) })).toEqual({
      total: 80,
      changed: 79,
      skipped: 0,
      refused: 1,
      refusals,
    })
    expect(reports.map(({ changed, refused }) => changed + refused)).toEqual(range(81))
    await untilAllFail()

    broken.clear()
    const stop = new AbortController()
    await failureOf(
      job.retry({ where, signal: stop.signal, onProgress: ({ changed }) => changed === 3 && stop.abort() }),
    )
    expect((await job.retry({ where })).changed).toBeGreaterThan(30)
    await eventually('all are done', async () => (await job.count({ where: { status: 'done' } })) === 80)
  })
  expect(done).toHaveLength(79)
  expect(load.most).toBeLessThanOrEqual(5)
  expect(log.join('\n')).toContain('1 of 80 runs were left as they are')
})

test('a cancel of many reaches only the open runs that match, and no slip selects all', async () => {
  const job = declare('job', (flow) => flow.receive('go'))
  const { act } = await serve([job])
  await act(async () => {
    for (const key of ['a/1', 'a/2', 'a/3', 'b/1']) await job.get(key).start()
    await job.get('a/3').signal('go')
    await job.get('a/3').result()
    for (const slip of [
      undefined,
      {},
      'a/1',
      { where: {} },
      { status: 'queued' },
      { where: { status: undefined } },
      { prefix: '' },
      { prefix: undefined, where: { status: 'waiting' } },
    ])
      expect(await failureOf(job.cancel(slip as never))).toMatchObject({ code: 'INVALID_ARGUMENT' })
    expect(await job.cancel({ prefix: 'a/' })).toMatchObject({ total: 2, changed: 2 })
    await eventually('two are cancelled', async () => (await job.count({ where: { status: 'cancelled' } })) === 2)
    expect(await job.cancel({ prefix: 'a/' })).toMatchObject({ total: 0, changed: 0 })
    expect(await job.get('b/1').read()).toMatchObject({ status: 'waiting' })
  })
})
