import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { DatabaseSync, StatementSync } from 'node:sqlite'
import { expect, it, vi } from 'vitest'
import { openActorStore, openStore } from '../../../durable/store/open-store.ts'
import { SqliteDatabase, type SqliteSettings } from '../../../durable/store/sqlite/database.ts'
import { readStoreUrl, showStore } from '../../../durable/store/store-url.ts'
import { openNursery } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { describeBuiltInStore } from './contract.ts'
import { newFile, opened, write } from './support.ts'

describeBuiltInStore('memory', () => `memory:${randomUUID()}`)
describeBuiltInStore('SQLite', () => `sqlite:${newFile()}`)

it('a SQLite whose write-ahead log can corrupt a file is refused before it creates one', () => {
  const file = newFile()
  using _version = vi.spyOn(StatementSync.prototype, 'get').mockReturnValueOnce({ version: '3.51.2' })
  // The store's own thread cannot be given another SQLite.
  const database = new SqliteDatabase({ file, create: true } as SqliteSettings)
  expect(() => database.open()).toThrow(/needs SQLite 3\.51\.3 or later.* 3\.51\.2 .*nodejs\.org/)
  expect(existsSync(file)).toBe(false)
})

it.each([
  ['is not a SQLite database', undefined],
  ["another program's database", 'create table Timers (x)'],
  ['upgrade greenroom', "create table meta as select 2 format, 'x' id, 0 purged"],
])('SQLite leaves a file unchanged that it refuses with: %s', async (message, sql) => {
  const file = newFile()
  if (sql === undefined) writeFileSync(file, 'name,cents\n'.repeat(50))
  else {
    using db = new DatabaseSync(file)
    db.exec(sql)
  }
  const before = readFileSync(file)
  await expect(openStore(`sqlite:${file}`)).rejects.toThrow(message)
  expect(readFileSync(file).equals(before)).toBe(true)
})

it('SQLite keeps its files private, checks beside a write lock, and notices a missing file or folder', async () => {
  const file = newFile()
  const store = await opened(`sqlite:${file}`)
  await store.commit([write('a/1', { rev: 1 })])
  expect([file, `${file}-wal`].map((path) => statSync(path).mode & 0o777)).toEqual([0o600, 0o600])
  using other = new DatabaseSync(file)
  other.exec('begin immediate')
  expect(await store.commit([write('a/1', { base: 1, rev: 1 })])).toEqual(['a/1'])
  other.exec('rollback')
  rmSync(file)
  await expect(store.commit([write('a/2')])).rejects.toThrow('was removed')
  await expect(openStore(`sqlite:${newFile('no/x.db')}`)).rejects.toThrow('missing folder')
})

it('a store URL is read as people type it, and no message repeats its password', () => {
  expect(readStoreUrl(' "sqlite:///a b/x.db"\r', 'store')).toBe('sqlite:/a b/x.db')
  expect(readStoreUrl('sqlite:x.db', 'store')).toBe(`sqlite:${process.cwd()}/x.db`)
  expect(readStoreUrl('sqlite:~/x.db', 'store')).not.toContain('~')
  expect(() => readStoreUrl('x.db', 'store')).toThrow('use sqlite:x.db')
  for (const url of ['postgres://u:4242@h/d?password=4242', 'postgresql://u:4242@/d?host=/run'])
    expect(showStore(readStoreUrl(url, 'store'))).toMatch(/^(?!.*4242).*u@h?\/d/)
  for (const bad of ['postgres://u:4242/x@h/d', 'postgres://u:4242@h:x/d', 'mysql://u:4242@h/a.db', { password: 4242 }])
    expect(() => readStoreUrl(bad, 'store')).toThrow(/^store (?!.*4242)/)
})

it("a module's store is checked", async () => {
  const file = newFile('store.mjs')
  writeFileSync(file, "export default () => ({ id: 'x', location: 'x' })")
  await expect(openStore(readStoreUrl(`file://${file}`, 'store'))).rejects.toThrow('give it load()')
})

it("a test mesh has one store of its own, and 'store' is refused with 'on'", async () => {
  const idHere = async (): Promise<string> => {
    await using store = await openActorStore(currentRuntime(), [])
    return store.id
  }
  await using mesh = await openTestMesh({ mesh: 'shop' })
  await using other = await openTestMesh()
  const actor = await mesh.startActor('a', { store: 'memory:' })
  expect(await actor.act(idHere)).toBe(await mesh.act(idHere))
  expect(await other.act(idHere)).not.toBe(await mesh.act(idHere))
  const placing = mesh.act(() => openNursery((nursery) => nursery.startActor('b', { store: 'memory:', on: 'a' })))
  await expect(placing).rejects.toThrow('credentials are not sent')
})
