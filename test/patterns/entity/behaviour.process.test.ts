import { afterAll, describe } from 'vitest'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { entityBehaviour } from './behaviour.ts'

let server: Postgres | undefined
afterAll(async () => await server?.[Symbol.asyncDispose]())

describe.skipIf(whyNoPostgres() !== undefined)(whyNoPostgres() ?? 'with a server', () => {
  entityBehaviour('PostgreSQL', async () => await (server ??= await startPostgres()).newDatabase())
})
