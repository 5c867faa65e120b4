// What an idle replica costs PostgreSQL beside rows that its polls cannot see.
import { expect, test } from 'vitest'
import { readVitals } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { declare, serve } from '../workflow/support.ts'

useRuntimeDir()

const IMPORT = "select count(greenroom.start('job', 'import ' || n)) from generate_series(1, 100000) n"
const POLLS = "query like '%recursive heads%' or query like '%virtualtransaction%'"
const LISTS = "query like '%entities where path >= $2 and path > $3%'"

test.skipIf(whyNoPostgres())(
  'polls stay cheap beside an open import and an old snapshot, miss no request, and the snapshot is named',
  { timeout: deadline(120_000) },
  async () => {
    await using postgres = await startPostgres({
      fsync: false,
      settings: { shared_preload_libraries: 'pg_stat_statements' },
    })
    await using admin = await postgres.connect()
    await admin.query('create extension pg_stat_statements')
    const begun: string[] = []
    const job = declare('job', (flow) => flow.step('note', () => void begun.push(flow.key)))
    const { start, replicas } = await serve([job], { store: postgres.url })
    await using importer = await postgres.connect()
    await using slow = await postgres.connect()
    /** The buffers of an average statement among the next few. */
    const costOf = async (statements: string, calls: number): Promise<number> => {
      await admin.query('select pg_stat_statements_reset()')
      const sql = `select sum(shared_blks_hit + shared_blks_read) / sum(calls) cost from pg_stat_statements
        where (${statements}) and query not like '%pg_stat_statements%' having sum(calls) >= ${calls}`
      return Number((await eventually('they have run', async () => (await admin.query(sql)).rows[0])).cost)
    }
    const expectCheapPolls = () => eventually('polls are cheap', async () => (await costOf(POLLS, 4)) < 100)

    await slow.query("begin; select greenroom.start('job', 'slow')")
    await importer.query(`begin; ${IMPORT}`)
    await expectCheapPolls()
    await admin.query("select greenroom.start('job', 'quick')")
    await eventually('the quick one has begun', () => begun.includes('quick'), 3_000)
    await expectCheapPolls()
    await slow.query('commit')
    await eventually('the slow one has begun', () => begun.includes('slow'), 3_000)

    await slow.query("set application_name = 'report'; begin isolation level repeatable read; select")
    await importer.query("delete from greenroom.timers where path like 'job/import %'; commit")
    await admin.query(
      `insert into greenroom.entities select 'other/' || n, 1, 0, repeat('x', 500)::bytea from generate_series(1, 2000) n`,
    )
    await expectCheapPolls()
    expect(await costOf(LISTS, 1)).toBeLessThan(50)

    await admin.query('do $$ begin for n in 1..50000 loop perform pg_current_xact_id(); commit; end loop; end $$')
    replicas.push(await start('b'))
    const { entities } = await replicas[1]!.act(() => readVitals())
    expect(entities![0]!.storeWarnings).toEqual([expect.stringMatching(/vacuum.*application "report"/)])
    for (const replica of replicas) await replica.leave()
  },
)
