import { afterAll, beforeAll, describe } from 'vitest'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { entityBehaviour, sharedStoreBehaviour } from './behaviour.ts'
import { newFile } from './store/support.ts'

entityBehaviour('SQLite', () => `sqlite:${newFile()}`)
sharedStoreBehaviour('SQLite', () => `sqlite:${newFile()}`)

describe.skipIf(whyNoPostgres() !== undefined)('with PostgreSQL installed', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres()
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  entityBehaviour('PostgreSQL', async () => await server.newDatabase())
  sharedStoreBehaviour('PostgreSQL', async () => await server.newDatabase())
})
