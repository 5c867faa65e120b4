// What `doctor` finds in a real PostgreSQL, and that the cures which it names work.
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import type { DoctorReport } from '../../../cli/commands/doctor.ts'
import { joinMesh } from '../../../index.ts'
import { greenroom } from '../support/greenroom.ts'
import { postgresProgram } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { usePostgres } from '../../durable/sql/support.ts'
import { declare } from '../../durable/workflow/support.ts'

useRuntimeDir()
const postgres = usePostgres()
const job = declare('job', () => 1)

/** Starts a replica, which reviews its store at once. */
async function findingsOf(store: string): Promise<string> {
  await using _ = await joinMesh({ mesh: 'shop', modules: [job], store, logLevel: 'silent' })
  const { findings } = JSON.parse((await greenroom('doctor', '--json', '--mesh', 'shop')).stdout) as DoctorReport
  return JSON.stringify(findings.filter(({ severity }) => severity === 'warning')).replaceAll('\\"', '"')
}

test('doctor names the functions that a restore has opened, until its cure has been run', async () => {
  const [original, url] = [await postgres().newDatabase(), await postgres().newDatabase()]
  expect(await findingsOf(original)).not.toContain('revoke')
  const input = execFileSync(postgresProgram('pg_dump'), ['--format=custom', '--schema=greenroom', original])
  execFileSync(postgresProgram('pg_restore'), ['--no-acl', '--no-owner', '--dbname', url], { input })
  await postgres().sql(
    'create user replica; grant usage on schema greenroom to replica; grant all on all tables in schema greenroom to replica',
    url,
  )
  const store = url.replace('greenroom@', 'replica@')
  await postgres().sql(/revoke .* from public/.exec(await findingsOf(store))![0], url)
  expect(await findingsOf(store)).not.toContain('revoke')
})

test('doctor names a transaction that holds vacuum up, until its cure has been run', async () => {
  const { url } = postgres()
  expect(await findingsOf(url)).not.toContain('vacuum')
  await using report = await postgres().connect()
  await report.query("set application_name = 'report'; begin isolation level repeatable read; select")
  await postgres().sql('do $$ begin for n in 1..50000 loop perform pg_current_xact_id(); commit; end loop; end $$')
  await postgres().sql(/vacuum.*"report".*(select pg_terminate_backend\(\d+\))/.exec(await findingsOf(url))![1]!)
  expect(await findingsOf(url)).not.toContain('vacuum')
})
