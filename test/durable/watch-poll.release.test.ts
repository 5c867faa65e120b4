import { afterAll, beforeAll, describe } from 'vitest'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { newFile } from './store/support.ts'
import { watchPollLaws } from './watch-poll-laws.ts'

watchPollLaws('SQLite', () => `sqlite:${newFile()}`)

describe.skipIf(whyNoPostgres() !== undefined)('with PostgreSQL installed', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({ fsync: false })
    // Its writes would change the stamp of an idle store.
    await server.configure('autovacuum', 'off')
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  watchPollLaws('PostgreSQL', async () => await server.newDatabase())
})
