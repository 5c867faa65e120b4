import pg from 'pg'
import { afterAll, beforeAll, beforeEach, onTestFinished } from 'vitest'
import type { ExposedModule } from '../../../index.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { serve } from '../workflow/support.ts'

/** One server for the tests of a file, which are skipped without it. */
export function usePostgres(): () => Postgres {
  let postgres: Postgres | undefined
  beforeAll(async () => {
    if (whyNoPostgres() === undefined) postgres = await startPostgres({ fsync: false })
  })
  beforeEach(({ skip }) => skip(postgres === undefined, whyNoPostgres()))
  afterAll(async () => await postgres?.[Symbol.asyncDispose]())
  return () => postgres!
}

/** A connection that ends with the test. */
export async function connect(url: string): Promise<pg.Client> {
  const client = new pg.Client(url)
  await client.connect()
  onTestFinished(async () => await client.end())
  return client
}

export async function transact<T>(client: pg.Client, body: () => Promise<T>, level = 'read committed'): Promise<T> {
  await client.query(`begin isolation level ${level}`)
  try {
    const result = await body()
    await client.query('commit')
    return result
  } catch (error) {
    await client.query('rollback')
    throw error
  }
}

/** A mesh whose store is in a new database, beside the application's table `pages`. */
export async function serveApplication(
  postgres: Postgres,
  modules: ExposedModule[],
  { count = 1, schema = 'greenroom' } = {},
) {
  const url = await postgres.newDatabase()
  const served = await serve(modules, { count, store: `${url}?schema=${schema}` })
  const [client, observer] = [await connect(url), await connect(url)]
  await client.query('create table pages (id serial, title text)')
  const countOf = async (rows: string) => (await observer.query(`select from ${rows}`)).rows.length
  return {
    ...served,
    url,
    client,
    countOf,
    requests: () => countOf(`"${schema}".timers where name like 'send:request %'`),
    results: () => countOf(`"${schema}".timers where name like 'timer:once %'`),
  }
}
