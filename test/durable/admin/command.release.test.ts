import { afterAll, beforeAll, describe } from 'vitest'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { commandLaws } from './command-laws.ts'

describe.skipIf(whyNoPostgres())('on PostgreSQL', () => {
  let server: Postgres
  beforeAll(async () => {
    server = await startPostgres({ fsync: false })
  })
  afterAll(async () => await server[Symbol.asyncDispose]())
  useRuntimeDir()
  commandLaws(async () => await server.newDatabase())
})
