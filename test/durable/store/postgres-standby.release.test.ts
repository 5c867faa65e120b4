import { expect, test } from 'vitest'
import { PostgresSchema } from '../../../durable/store/postgres/schema.ts'
import { eventually } from '../../support/eventually.ts'
import { PostgresPair } from '../../support/postgres-pair.ts'
import { whyNoPostgres } from '../../support/postgres.ts'

test.skipIf(whyNoPostgres() !== undefined)(
  'a replica learns whether its server has a synchronous standby',
  async () => {
    await using pair = await PostgresPair.start()
    await using schema = await PostgresSchema.open(pair.primary.url, [import.meta.url], false)
    expect(await schema.standby()).toBe('synchronous')

    await pair.primary.sql("alter system set synchronous_standby_names = ''")
    await pair.primary.sql('select pg_reload_conf()')
    await eventually('it is asynchronous', async () => (await schema.standby()) === 'asynchronous')
    await pair.standby.crash()
    await eventually('it has none', async () => (await schema.standby()) === 'none')
  },
)
