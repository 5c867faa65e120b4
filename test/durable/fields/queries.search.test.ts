import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { newFile } from '../store/support.ts'
import { checkRandomQueries, storeAt } from './query-laws.ts'

describe.skipIf(whyNoPostgres() !== undefined)(
  'random queries equal a filter in JavaScript',
  { timeout: deadline(300_000) },
  () => {
    let server: Postgres
    beforeAll(async () => {
      server = await startPostgres({ fsync: false })
    })
    afterAll(async () => await server[Symbol.asyncDispose]())

    const stores = {
      SQLite: storeAt(() => `sqlite:${newFile()}`),
      PostgreSQL: storeAt(async () => await server.newDatabase()),
    }
    for (const [name, newStore] of Object.entries(stores))
      test.each(searchSeeds(6))(`on ${name}, with seed %i`, async (seed) => {
        expect(await checkRandomQueries(newStore, seed, 500)).toBeGreaterThan(100)
      })
  },
)
