import { afterAll, beforeAll, describe } from 'vitest'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { describeErasing } from './erase-laws.ts'
import { describeQueries, storeAt } from './query-laws.ts'

describe.skipIf(whyNoPostgres() !== undefined)('with PostgreSQL installed', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({ fsync: false })
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  // Most databases have a collation that orders text in another way than its bytes.
  const newStore = storeAt(
    async () => await server.newDatabase("template template0 locale_provider icu icu_locale 'en'"),
  )
  describeQueries('PostgreSQL', newStore)
  describeErasing('PostgreSQL', newStore)
})
