import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { schemaOf } from '../../../durable/store/migrations.ts'
import { indexForm } from '../../../durable/store/postgres/indexes.ts'
import { postgresMigrations } from '../../../durable/store/postgres/migrations.ts'
import type { PostgresSchema } from '../../../durable/store/postgres/schema.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { add, boxes } from '../support.ts'
import { opened, receipt, write } from './support.ts'

useRuntimeDir()

const reason = whyNoPostgres()

/** Runs a mesh for one call. */
async function visit(name: string, store: string): Promise<{ count: number; warnings: string }> {
  await using mesh = await openTestMesh({ mesh: name, store, logLevel: 'silent' })
  const replica = await mesh.startActor('a', { modules: [boxes] })
  const count = await mesh.act(() => boxes.get('ada').run(add, 1))
  return { count, warnings: (await replica.act(() => readVitals())).entities![0]!.storeWarnings?.join() ?? '' }
}

describe.skipIf(reason !== undefined)(`a store in PostgreSQL${reason === undefined ? '' : `: ${reason}`}`, () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({ fsync: false, settings: { wal_level: 'logical' } })
    await server.sql('create user app')
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  /** A database with the tables of release 0.3.0. */
  async function releasedStore(): Promise<string> {
    const url = await server.newDatabase()
    await server.sql(`set role greenroom; ${postgresMigrations('greenroom')[0]!.sql}`, url)
    return url
  }

  async function applyPrintedSql(url: string): Promise<void> {
    await server.sql((await greenroom('entities', 'migrate', '--sql', '--store', url)).stdout, url)
  }

  it("accepts an index that another replica has just created, but not another object with the index's name", async () => {
    const url = await server.newDatabase()
    const [loser, winner] = [await opened(url), await opened(url)]
    const layout = { kind: 'box', fields: [{ name: 'size', type: 'number' }], indexes: [['size']] } as const
    const { pool } = schemaOf(loser) as PostgresSchema
    vi.spyOn(pool, 'reserve').mockImplementationOnce(async (ms) => {
      await winner.indexFields(layout)
      return await pool.reserve(ms)
    })
    await expect(loser.indexFields(layout)).resolves.toBeUndefined()

    await server.sql(`create table greenroom.${indexForm('bag', ['size']).name} ()`, url)
    await expect(loser.indexFields({ ...layout, kind: 'bag' })).rejects.toThrow("another 'schema'")
  })

  it('is separate for each schema, and warns of the schema public', async () => {
    const url = await server.newDatabase()
    for (const query of ['', '?schema=Staging-2'])
      expect(await visit(`mesh${query.length}`, url + query)).toEqual({ count: 1, warnings: '' })
    const warnings = expect.stringContaining('in the schema public')
    expect(await visit('open', `${url}?schema=public`)).toEqual({ count: 1, warnings })
  })

  it("of release 0.3.0 keeps its data although the URL names a schema, but is not taken for a second mesh's", async () => {
    const url = await releasedStore()
    await (await opened(url)).commit([write('other/kept')])
    expect(await (await opened(`${url}?schema=production`)).list('other/')).toHaveLength(1)
    expect((await visit('production', `${url}?schema=production`)).warnings).toContain(
      'the one in the schema greenroom is used',
    )
    await expect(visit('staging', `${url}?schema=staging`)).rejects.toThrow('migrate --create')
    await greenroom('entities', 'migrate', '--create', '--store', `${url}?schema=staging`)
    expect(await visit('staging', `${url}?schema=staging`)).toEqual({ count: 1, warnings: '' })
    expect((await visit('production', url)).count).toBe(2)
  })

  it('is created with the printed SQL for a role that may create nothing', async () => {
    const url = (await server.newDatabase()).replace('greenroom@', 'app@')
    await expect(visit('shop', url)).rejects.toThrow('migrate --sql')
    await applyPrintedSql(url)
    expect(await visit('shop', url)).toEqual({ count: 1, warnings: '' })
  })

  it('works without a migration that its role may not apply, and warns until the owner has', async () => {
    const url = (await releasedStore()).replace('greenroom@', 'app@')
    await server.sql('grant usage on schema greenroom to app; grant all on all tables in schema greenroom to app', url)
    expect(await visit('shop', url)).toEqual({ count: 1, warnings: expect.stringContaining('lacks migration 2') })
    await applyPrintedSql(url)
    expect(await visit('shop', url)).toEqual({ count: 2, warnings: '' })
  })

  it('purges receipts in a published database, also when it is ahead of the clock', async () => {
    const url = await releasedStore()
    await server.sql('create publication everything for all tables', url)
    await visit('shop', url)
    const store = await opened(url)
    const ahead = Date.now() + 86_400_000
    await server.sql(`update greenroom.meta set purged = ${ahead}; delete from greenroom.receipts`, url)
    await store.commit([write('a/1', { receipts: [receipt('next', ahead + 1), receipt('later', ahead + 60_000)] })])
    expect(await store.purge(ahead + 86_400_000)).toBe(1)
  })
})
