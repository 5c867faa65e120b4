// A restore with --no-acl leaves the store's functions with PostgreSQL's default rights, which are open to every role.
import { expect, test } from 'vitest'
import { schemaOf } from '../../../durable/store/migrations.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { reviewStore } from '../../../durable/store/review-store.ts'
import { declare, serve } from '../workflow/support.ts'
import { connect, usePostgres } from './support.ts'

const postgres = usePostgres()
const CALLS = ["start('job', '1')", "request('', '', '', '')", "once('', '', '', '', '', '')"]

/** Returns the URL of a store with open functions, and the codes with which they fail for a role that has its schema. */
async function restoredStore(role: string) {
  const url = await postgres().newDatabase()
  const store = `${url}?schema=My-store`
  await (await openStore(store))[Symbol.asyncDispose]()
  await postgres().sql(
    `create user ${role}; grant usage on schema "My-store" to ${role};
    update pg_proc set proacl = null where pronamespace = '"My-store"'::regnamespace`,
    url,
  )
  const client = await connect(url.replace('greenroom@', `${role}@`))
  async function refusals(): Promise<unknown[]> {
    const codes: unknown[] = []
    for (const call of CALLS)
      await client.query(`select "My-store".${call}`).catch((error: { code: string }) => codes.push(error.code))
    return codes
  }
  return { url, store, refusals }
}

test('replicas that start together close the functions, and keep the grants to single roles', async () => {
  const { url, store, refusals } = await restoredStore('reports')
  await postgres().sql('grant execute on function "My-store".start to reports', url)
  expect(await refusals()).toEqual([])
  await serve([declare('job', () => 1)], { count: 2, store })
  expect(await refusals()).toEqual(['42501', '42501'])
})

test('a replica that does not own the functions warns until its cure has been run', async () => {
  const { url, store, refusals } = await restoredStore('replica')
  await postgres().sql('grant all on all tables in schema "My-store" to replica', url)
  await using opened = await openStore(store.replace('greenroom@', 'replica@'))
  const warnings = await reviewStore(schemaOf(opened)!, 'shop')
  expect(warnings).toEqual([expect.stringContaining('revoke')])
  expect(await refusals()).toEqual([])

  await postgres().sql(/'(revoke .*)'/.exec(warnings[0]!)![1]!, url)
  expect(await refusals()).toEqual(['42501', '42501', '42501'])
  expect(await reviewStore(schemaOf(opened)!, 'shop')).toEqual([])
})
