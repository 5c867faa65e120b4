import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Postgres, startPostgres, whyNoPgBouncer } from '../../support/postgres.ts'
import { describeBuiltInStore } from './contract.ts'
import { opened, write } from './support.ts'

const reason = whyNoPgBouncer()

describe.skipIf(reason !== undefined)(`PostgreSQL${reason === undefined ? '' : `: ${reason}`}`, () => {
  let server: Postgres
  let throughBouncer: (url: string) => string
  beforeAll(async () => {
    server = await startPostgres({ password: "p@ss w'rd" })
    throughBouncer = await server.startPgBouncer()
  })
  afterAll(async () => await server[Symbol.asyncDispose]())

  describeBuiltInStore('PgBouncer', async () => throughBouncer(await server.newDatabase()))

  it('fails in bounded time while the server is frozen, and then recovers', async () => {
    const store = await opened(server.url)
    {
      using _frozen = server.freeze()
      // One has a connection, and the other must make one.
      const outcomes = await Promise.allSettled([store.list('a/'), store.list('a/')])
      expect(outcomes).toMatchObject([{ reason: { isTransient: true } }, { reason: { isTransient: true } }])
    }
    expect(await store.commit([write('a/1')])).toEqual(['a/1'])
  })
})
