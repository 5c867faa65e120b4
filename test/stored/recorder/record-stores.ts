import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { startPostgres } from '../../support/postgres.ts'
import { DECADES_MS, isSince } from '../fixtures/era.ts'
import type { StepEvent } from '../fixtures/witness.ts'
import { dumpPostgres, dumpSqlite } from './dump.ts'
import { APP, COMMAND, runNode } from './stage.ts'

/** The one change to what a release has stored: its receipts would expire after a day. */
const EXTEND = `set expires = expires + ${DECADES_MS} where path not like 'greenroom/%'`

/** The replica on SQLite is killed, and the one on PostgreSQL is stopped. */
export async function recordStores(release: string, folder: string): Promise<void> {
  if (!isSince(release, '0.3.0')) return
  const unfinished = { sqlite: recordSqlite(release, folder), postgres: await recordPostgres(release, folder) }
  if (isSince(release, '0.5.0'))
    writeFileSync(join(folder, 'unfinished-steps.json'), `${JSON.stringify(unfinished, undefined, 2)}\n`)
}

function recordSqlite(release: string, folder: string): Record<string, string> {
  const file = join(APP, 'store.db')
  const unfinished = leaveWork(release, `sqlite:${file}`, 'SIGKILL')
  {
    using database = new DatabaseSync(file)
    database.exec(`update receipts ${EXTEND}`)
  }
  writeFileSync(join(folder, 'sqlite.sql'), dumpSqlite(file))
  runNode([COMMAND, 'entities', 'export', 'all.jsonl', '--store', `sqlite:${file}`])
  writeFileSync(join(folder, 'export.jsonl'), readFileSync(join(APP, 'all.jsonl')))
  return unfinished
}

async function recordPostgres(release: string, folder: string): Promise<Record<string, string>> {
  await using postgres = await startPostgres({ fsync: false })
  const unfinished = leaveWork(release, postgres.url, 'SIGTERM')
  await postgres.sql(`update greenroom.receipts ${EXTEND}`)
  writeFileSync(join(folder, 'postgres.sql'), dumpPostgres(postgres.url))
  return unfinished
}

/** Returns the idempotency keys of the steps that have begun and not ended. */
function leaveWork(release: string, store: string, signal: 'SIGKILL' | 'SIGTERM'): Record<string, string> {
  const events = JSON.parse(runNode(['recorder/leave-work.ts', store, signal], { signal })) as StepEvent[]
  if (isSince(release, '0.6.0')) runNode(['recorder/leave-runs.ts', store])
  const ended = new Set(events.filter(({ type }) => type === 'end').map(({ id }) => id))
  return Object.fromEntries(
    events.filter(({ id }) => !ended.has(id)).map(({ key, step, id }) => [`${key} ${step}`, id]),
  )
}
