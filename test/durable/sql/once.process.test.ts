// A step's `once`.
import type pg from 'pg'
import { expect, test } from 'vitest'
import type { FlowStep } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { DAY, declare, until } from '../workflow/support.ts'
import { connect, serveApplication, transact, usePostgres } from './support.ts'

const postgres = usePostgres()
const LEVELS = ['read committed', 'repeatable read', 'serializable']

const insert = (client: pg.Client) => client.query('insert into pages default values returning id, now()')

/** Starts a run of one step, whose attempts each have a connection. */
async function startStep(save: (step: FlowStep, client: pg.Client) => Promise<unknown>, attempts = 3) {
  const job = declare('job', (flow) =>
    flow.step('save', (step) => save(step, clients[step.attempt - 1]!), { attempts, delayMs: 0 }),
  )
  const site = await serveApplication(postgres(), [job])
  const clients = [await connect(site.url), await connect(site.url), await connect(site.url)]
  await site.act(() => job.get('1').start())
  return { ...site, job, result: () => site.act(() => job.get('1').result()) }
}

test('a later attempt gets the same value and runs nothing, and the success deletes the stored result', async () => {
  class Saved {
    rows: unknown[] = []
    get count() {
      return this.rows.length
    }
    refresh() {}
  }
  const values: Saved[] = []
  const { result, countOf, results } = await startStep(async ({ once, attempt }, client) => {
    const save = async () => Object.assign(new Saved(), { rows: (await insert(client)).rows })
    values.push(await transact(client, () => once(client, save), LEVELS[attempt - 1]))
    if (attempt < 3) throw new Error('after the commit')
    return values.at(-1)
  })
  expect(await result()).toMatchObject({ count: 1, rows: [{ id: 1, now: expect.any(Date) }] })
  expect(values).toStrictEqual([values[0], values[0], values[0]])
  expect([await countOf('pages'), await results()]).toEqual([1, 0])
})

test('a function that throws leaves nothing, and a call can be repeated after a rollback', async () => {
  const { result, countOf } = await startStep(async ({ once }, client) => {
    for (const fault of ['throw', 'sql', 'size', 'rollback', 'none']) {
      await client.query('begin')
      const [outcome] = await Promise.allSettled([
        once(client, async () => {
          await insert(client)
          if (fault === 'throw') throw new Error(fault)
          if (fault === 'sql') await client.query('select 1 / 0')
          return fault === 'size' ? 'x'.repeat(2e6) : fault
        }),
      ])
      await client.query(fault === 'rollback' ? 'rollback' : 'commit')
      if (fault === 'none') return outcome
    }
    return undefined
  }, 1)
  expect(await result()).toMatchObject({ value: 'none' })
  expect(await countOf('pages')).toBe(1)
})

test.for(['in turn', 'together'])('a second call %s fails the step, although its error is caught', async (how) => {
  const { result } = await startStep(async ({ once }, client) => {
    const save = () => once(client, () => insert(client))
    await transact(client, async () => {
      const first = how === 'together' ? save() : await save()
      return await Promise.allSettled([first, save()])
    })
  })
  await expect(result()).rejects.toThrow('once twice')
})

test('another function may follow a rollback, but not an open transaction', async () => {
  const site = await startStep(async ({ once, attempt }, client) => {
    await using other = await postgres().connect(`postgres:///${client.database}`)
    await other.query('set search_path = greenroom')
    await client.query('begin')
    await once(client, () => insert(client))
    const second = () => transact(other, () => once(other, () => insert(other).then(() => attempt)))
    const early = attempt === 1 && (await Promise.allSettled([second()]))
    await client.query('rollback')
    return early || (await second())
  })
  expect([await site.result(), await site.countOf('pages')]).toEqual([2, 1])
})

test('an attempt fails if a swallowed error has turned its commit into a rollback', async () => {
  const { result, countOf } = await startStep(async ({ once, attempt }, client) =>
    transact(client, async () => {
      const value = await once(client, () => insert(client).then(() => attempt))
      if (attempt === 1) await Promise.allSettled([client.query('select 1 / 0')])
      return value
    }),
  )
  expect([await result(), await countOf('pages')]).toEqual([2, 1])
})

test('without a transaction, the function does not run', async () => {
  const { result, countOf, results } = await startStep(({ once }, client) => once(client, () => insert(client)), 1)
  await expect(result()).rejects.toThrow("'begin'")
  expect([await countOf('pages'), await results()]).toEqual([0, 0])
})

test.for(LEVELS)('an attempt waits for the open transaction of an earlier one, at %s', async (level) => {
  let first: pg.Client | undefined
  const { result, countOf } = await startStep(async ({ once, attempt }, client) => {
    const save = () => once(client, () => insert(client).then(() => attempt))
    if (attempt > 1) return await transact(client, save, level)
    first = client
    await client.query('begin')
    await save()
    throw new Error('its commit is late')
  })
  await eventually(
    'it waits',
    async () => (await countOf("pg_locks where locktype = 'transactionid' and not granted")) > 0,
  )
  await first!.query('commit')
  expect([await result(), await countOf('pages')]).toEqual([1, 1])
})

test.for(LEVELS)('an attempt that does not know yet that its run is gone writes nothing, at %s', async (level) => {
  const ended = Promise.withResolvers<unknown>()
  const { countOf, results } = await startStep(async ({ once }, client) => {
    await client.query(`begin isolation level ${level}; select from pages`)
    await postgres().sql("delete from greenroom.entities where path = 'job/1'", `postgres:///${client.database}`)
    const [outcome] = await Promise.allSettled([once(client, () => insert(client))])
    await client.query('commit')
    ended.resolve(outcome)
  })
  expect(await ended.promise).toMatchObject({ reason: { code: 'CANCELLED' } })
  expect([await countOf('pages'), await results()]).toEqual([0, 0])
})

test("a failed step's result goes with a restart, a replacement and an erase", async () => {
  const job = declare('job', async (flow, isLast: boolean) => {
    const save = async ({ once }: FlowStep) => {
      await transact(client, () => once(client, () => insert(client)))
      throw new Error('after the commit')
    }
    await Promise.allSettled([flow.step('save', save, { attempts: 1 })])
    return isLast ? undefined : flow.restart(true)
  })
  const site = await serveApplication(postgres(), [job])
  const { act, countOf, results } = site
  const client: pg.Client = site.client
  for (const pages of [2, 4]) {
    await act(() => job.get('1').with({ replace: true }).start(false))
    await act(() => until(job.get('1'), 'done'))
    expect([await countOf('pages'), await results()]).toEqual([pages, 1])
  }
  await act(() => job.erase({ key: '1' }))
  expect(await results()).toBe(0)
})

test('a sweep deletes what a restart with unread signals has left, and keeps the result for a retry', async () => {
  const job = declare('job', async (flow, isLast: boolean) => {
    const save = async ({ once }: FlowStep) => {
      await transact(client, () => once(client, () => insert(client)))
      throw new Error('after the commit')
    }
    await Promise.allSettled([flow.step('save', save, { attempts: isLast ? 2 : 1, delayMs: DAY })])
    return flow.restart(true)
  })
  const site = await serveApplication(postgres(), [job])
  const client: pg.Client = site.client
  await site.act(async () => {
    await job.get('1').signal('unread', 'x'.repeat(5_000))
    await job.get('1').start(false)
    await until(job.get('1'), 'waiting')
  })
  expect(await site.results()).toBe(2)
  await site.start('b')
  await eventually('one is left', async () => (await site.results()) === 1)
})

test('a result that commits after its run was erased is swept away', async () => {
  let late: pg.Client | undefined
  const { job, act, start, result, results } = await startStep(async ({ once }, client) => {
    late = client
    await client.query('begin')
    await once(client, () => 'private')
  }, 1)
  await expect(result()).rejects.toThrow('has not committed')
  await act(() => job.erase({ key: '1' }))
  await late!.query('commit')
  expect(await results()).toBe(1)
  await start('b')
  await eventually('it is gone', async () => (await results()) === 0)
})
