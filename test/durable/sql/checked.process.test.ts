// Transactions under `checkWorkflows`, retries and timeouts.
import { expect, test } from 'vitest'
import { checkWorkflows } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { DAY, declare, until } from '../workflow/support.ts'
import { connect, serveApplication, transact, usePostgres } from './support.ts'

const postgres = usePostgres()
const INSERT = 'insert into pages default values'

test(
  'checkWorkflows finds an insert without once, passes one with it, and leaves no schema',
  { timeout: deadline(60_000) },
  async () => {
    const store = await postgres().newDatabase()
    const [client, worker] = [await connect(store), await connect(store)]
    await client.query('create table pages (id serial)')
    let usesOnce = false
    const page = declare('page', (flow) =>
      flow.step('save', ({ once }) =>
        transact(worker, async () => {
          await (usesOnce ? once(worker, () => worker.query(INSERT)) : worker.query(INSERT))
          await book.get('1').with({ transaction: worker }).signal('saved')
        }),
      ),
    )
    const book = declare('book', async (flow): Promise<void> => {
      await flow.sleep('a day', DAY)
      await flow.call('page', page)
      await flow.receive('saved', { timeoutMs: DAY })
    })
    const check = () =>
      checkWorkflows({ modules: [book, page], store }, async () => {
        await client.query('delete from pages')
        await transact(client, () => book.get('1').with({ transaction: client }).start())
        expect((await book.get('1').result().catch(String)) ?? 'done').toMatch(/^done$|checkWorkflows/)
        expect((await client.query('select from pages')).rowCount).toBeLessThanOrEqual(1)
      })
    await expect(check()).rejects.toMatchObject({ fault: 'a crash after the effect of save#1 in book > page' })
    usesOnce = true
    expect((await check()).faults).toContain('a cancel at the wait saved#1 in book')
    expect((await client.query("select from pg_namespace where nspname like 'greenroom%'")).rowCount).toBe(0)
  },
)

test("a retry finds a failed step's committed write, and only `from` repeats it", async () => {
  let isFixed = false
  const job = declare('job', (flow) =>
    flow.step(
      'save',
      async ({ once }): Promise<void> => {
        await transact(client, () => once(client, () => client.query(INSERT)))
        if (!isFixed) throw new Error('after the commit')
      },
      { attempts: 1 },
    ),
  )
  const { act, client, countOf } = await serveApplication(postgres(), [job])
  await act(async () => {
    const run = job.get('1')
    await run.start()
    await until(run, 'failed')
    await expect(run.with({ transaction: client }).retry()).rejects.toThrow('after the commit')
    isFixed = true
    for (const [at, from] of [undefined, 'save'].entries()) {
      await run.retry({ from })
      await run.result()
      expect(await countOf('pages')).toBe(at + 1)
    }
  })
})

test('a signal counts if it has come before the timeout, although no replica was up until later', async () => {
  const job = declare('job', (flow) => flow.receive('approval', { timeoutMs: deadline(2_000) }))
  const { act, client, replicas, start, countOf } = await serveApplication(postgres(), [job])
  const [early, late] = [job.get('early'), job.get('late')]
  const approve = (run: typeof early) =>
    act(() => transact(client, () => run.with({ transaction: client }).signal('approval', 'yes')))
  await act(() => early.start().then(() => until(early, 'waiting')))
  const { waitingFor } = await act(() => late.start().then(() => until(late, 'waiting')))
  await replicas[0]!.leave()
  await approve(early)
  await eventually('the time is over', () => new Date() > waitingFor!.until!)
  await approve(late)
  await start('b')
  await eventually('both are applied', async () => (await countOf("greenroom.timers where name like 'send:%'")) === 0)
  expect(await act(() => early.result())).toBe('yes')
  await expect(act(() => late.result())).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' })
})
