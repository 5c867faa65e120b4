import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import pg from 'pg'
import { afterAll, beforeAll, expect, type TestContext } from 'vitest'
import { greenroom } from '../../cli/support/greenroom.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { readRecording, recordingPath, releasesSince } from './recordings.ts'

/** The export is that of the store in SQLite. */
export type Form = 'sqlite' | 'postgres' | 'export'

export function storesSince(first: string): [release: string, form: Form][] {
  const forms: Form[] = ['sqlite', 'postgres', 'export']
  return releasesSince(first).flatMap((release) => forms.map((form): [string, Form] => [release, form]))
}

/** Gives the file a PostgreSQL server, and each test a folder. Returns what makes a store of a recording. */
export function useStores(): (release: string, form: Form, context: TestContext) => Promise<string> {
  let postgres: Postgres | undefined
  beforeAll(async () => {
    if (whyNoPostgres() === undefined) postgres = await startPostgres({ fsync: false })
  })
  afterAll(async () => await postgres?.[Symbol.asyncDispose]())
  const folder = useRuntimeDir()

  return async (release, form, { skip }) => {
    const file = join(folder.path, 'store.db')
    if (form === 'sqlite') return loadSqlite(file, readRecording(release, 'sqlite.sql'))
    if (form === 'export') return await importInto(`sqlite:${file}`, recordingPath(release, 'export.jsonl'))
    skip(postgres === undefined, whyNoPostgres())
    const url = await postgres!.newDatabase()
    await query(url, readRecording(release, 'postgres.sql'))
    return url
  }
}

export function loadSqlite(file: string, dump: string): string {
  using database = new DatabaseSync(file)
  database.exec(`pragma journal_mode = wal; begin; ${dump} commit`)
  return `sqlite:${file}`
}

/** Runs SQL as the owner of the database. */
export async function query(url: string, text: string): Promise<unknown[]> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    return (await client.query(text)).rows
  } finally {
    await client.end()
  }
}

async function importInto(store: string, file: string): Promise<string> {
  expect(await greenroom('entities', 'import', file, '--store', store)).toMatchObject({ code: 0 })
  return store
}
