import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { STORE_FORMAT } from '../../../durable/store/format.ts'
import { migrate, schemaOf } from '../../../durable/store/migrations.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { postgresMigrations } from '../../../durable/store/postgres/migrations.ts'
import { SQLITE_MIGRATIONS } from '../../../durable/store/sqlite/migrations.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { boxes, meshOf } from '../support.ts'
import { newFile, opened } from './support.ts'

useRuntimeDir()

function releasedFile(): string {
  const file = newFile()
  using db = new DatabaseSync(file)
  db.exec(readFileSync(new URL('./format-1.sql', import.meta.url), 'utf8'))
  return file
}

function metaOf(file: string): object {
  using db = new DatabaseSync(file)
  return { ...db.prepare('select * from meta').get() }
}

it('migrations never change, and the format counts the breaking ones', () => {
  const lists = [SQLITE_MIGRATIONS, postgresMigrations('"greenroom"')]
  const hashes = lists.map((list) => list.map(({ sql }) => createHash('sha256').update(sql).digest('hex').slice(0, 12)))
  expect(hashes).toEqual([
    ['a5c83cbe787b', 'cef236b5f4f3', 'c20f26e5842a'],
    ['d2a679a1f24a', '32abfc965987', '1551198d5f66', '4784b1e3543f', 'dea802b47873', '32bf09a9855b'],
  ])
  for (const list of lists) {
    expect(list.map(({ number }) => number)).toEqual(list.map((_, index) => index + 1))
    expect(list.filter(({ isBreaking }) => isBreaking)).toHaveLength(STORE_FORMAT)
  }
})

it('replicas migrate a released file, which keeps its format and its data', async () => {
  const file = releasedFile()
  await meshOf(`sqlite:${file}`)
  expect(metaOf(file)).toMatchObject({ format: 1, id: 'format-1', migration: SQLITE_MIGRATIONS.length })
  expect(await (await opened(`sqlite:${file}`)).list('cart/')).toHaveLength(1)
})

it('the command prints SQL that does what it would do itself', async () => {
  const [printed, applied] = [releasedFile(), releasedFile()]
  const { stdout } = await greenroom('entities', 'migrate', '--sql', '--store', `sqlite:${printed}`)
  expect(metaOf(printed)).not.toHaveProperty('migration')
  using db = new DatabaseSync(printed)
  db.exec(stdout)
  const migrated = await greenroom('entities', 'migrate', '--store', `sqlite:${applied}`)
  expect(migrated.stdout).toContain('applied migration 2')
  expect(metaOf(printed)).toEqual(metaOf(applied))
  expect(await greenroom('entities', 'migrate', '--sql', '--store', `sqlite:${applied}`)).toMatchObject({ stdout: '' })
})

it("a later release's compatible migration keeps a store open, and its breaking one closes it", async () => {
  const url = `sqlite:${newFile()}`
  const schema = schemaOf(await opened(url))!
  const compatible = {
    number: SQLITE_MIGRATIONS.length + 1,
    isBreaking: false,
    summary: 'adds',
    sql: 'create table later (x);',
  }
  const breaking = { number: compatible.number + 1, isBreaking: true, summary: 'drops', sql: 'drop table later;' }
  expect(await migrate({ ...schema, migrations: [...SQLITE_MIGRATIONS, compatible] })).toEqual([compatible])
  expect(await migrate(schemaOf(await opened(url))!)).toEqual([])
  await expect(schema.apply([compatible])).rejects.toThrow('another process')
  await schema.apply([breaking])
  await expect(openStore(url)).rejects.toThrow('upgrade greenroom')
})

it('a replica warns of another mesh in its store, but not of its own', async () => {
  const store = `sqlite:${newFile()}`
  const warningsIn = async (name: string): Promise<unknown> => {
    await using mesh = await openTestMesh({ mesh: name, store, logLevel: 'silent' })
    const replica = await mesh.startActor('a', { modules: [boxes] })
    return (await replica.act(() => readVitals())).entities![0]!.storeWarnings
  }
  expect([await warningsIn('production'), await warningsIn('production')]).toEqual([undefined, undefined])
  expect(await warningsIn('staging')).toEqual([expect.stringContaining("the mesh 'production'")])
})
