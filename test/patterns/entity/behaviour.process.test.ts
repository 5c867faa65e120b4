import { afterAll, beforeAll, describe } from 'vitest'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { entityBehaviour, sharedStoreBehaviour } from './behaviour.ts'

describe.skipIf(whyNoPostgres() !== undefined)('with PostgreSQL installed', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres()
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  entityBehaviour('PostgreSQL', async () => await server.newDatabase())
  sharedStoreBehaviour('PostgreSQL', async () => await server.newDatabase())
})
