import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { expect, test } from 'vitest'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { newFile, opened } from '../store/support.ts'
import { untilRepaired } from './query-laws.ts'
import { declareBookings, importStates, manyStates, serve } from './support.ts'

useRuntimeDir()

const MAIL = 'ada@example.org'

async function hotel() {
  const file = newFile()
  const url = `sqlite:${file}`
  const served = await serve(declareBookings({ indexes: [['status', 'at']] }), url)
  await served.put('acme/1', { tenant: MAIL, status: 'unpaid', at: new Date('2026-05-01T10:00:00.123Z') })
  await served.put('acme/2', { tenant: '007', status: 'unpaid', at: new Date('2026-05-02') })
  await served.put('other/1', { tenant: "o'hara", status: 'paid' })
  const entities = (...args: string[]) => greenroom('entities', ...args, '--store', url)
  const keys = async (...args: string[]) => {
    const { stdout } = await entities('list', 'booking', '--json', ...args)
    return stdout
      .split('\n')
      .filter(Boolean)
      .map((line) => (JSON.parse(line) as { key: string }).key)
  }
  const sql = (text: string) => {
    using db = new DatabaseSync(file, { timeout: deadline(5_000) })
    return db
      .prepare(text)
      .all()
      .map((row) => Object.values(row))
  }
  return { ...served, file, url, entities, keysOfCommand: keys, sql }
}

test('the command filters, sorts and continues', async () => {
  const { entities, keysOfCommand: keys } = await hotel()
  expect(await keys('--where', 'status=unpaid', '--order-by', 'at:desc')).toEqual(['acme/2', 'acme/1'])
  expect(await keys('--where', 'tenant=007', '--where', "tenant=o'hara")).toEqual(['acme/2', 'other/1'])
  expect(await keys('--where', 'at>=2026-05-02', '--prefix', 'acme/')).toEqual(['acme/2'])
  expect(await keys('--where', 'at=null')).toEqual(['other/1'])
  const { stderr } = await entities('list', 'booking', '--order-by', 'status,at:desc', '--limit', '2')
  expect(await keys('--order-by', 'status,at:desc', /--cursor=\S+/.exec(stderr)![0])).toEqual(['acme/1'])
  for (const filter of ['staus=paid', 'status', 'at>monday'])
    expect(await entities('list', 'booking', '--where', filter)).toMatchObject({ code: 2, stdout: '' })
})

test('the command waits for a running repair, and without one says how far it is', async () => {
  await using served = await hotel()
  const { entities, keysOfCommand: keys } = served
  await entities('set', 'booking', 'other/1', '{"status":"unpaid"}')
  expect(await keys('--where', 'status=unpaid')).toEqual(['acme/1', 'acme/2', 'other/1'])
  await served[Symbol.asyncDispose]()
  await entities('set', 'booking', 'other/1', '{"status":"paid"}')
  expect(await keys('--where', 'status=unpaid', '--prefix', 'acme/')).toEqual(['acme/1', 'acme/2'])
  const { code, stdout, stderr } = await entities('list', 'booking', '--where', 'status=unpaid', '--json')
  expect([code, stdout, JSON.parse(stderr)]).toMatchObject([
    1,
    '',
    { error: { code: 'FIELDS_STALE', message: expect.stringContaining('2 of the 3') } },
  ])
})

test('the view has plain values, marks stale rows, and cannot be written', async () => {
  await using served = await hotel()
  const { entities, sql } = served
  await served.put('other/2', { tenant: 1.5, status: true, at: -20 })
  await served[Symbol.asyncDispose]()
  await entities('set', 'booking', 'acme/2', '{"status":"paid"}', '--force')
  expect(sql('select key, stale, tenant, status, at from booking_fields order by key')).toEqual([
    ['acme/1', 0, MAIL, 'unpaid', '2026-05-01T10:00:00.123Z'],
    ['acme/2', 1, null, null, null],
    ['other/1', 0, "o'hara", 'paid', null],
    ['other/2', 0, 1.5, 1, -20],
  ])
  expect(() => sql('delete from booking_fields')).toThrow('view')
})

test('a new index of SQLite is filled in slices, and the old one is dropped', async () => {
  await using before = await hotel()
  const store = await opened(before.url)
  await importStates(store, manyStates(3_500))
  await untilRepaired(store)
  await before[Symbol.asyncDispose]()
  const { put, count } = await serve(declareBookings({ indexes: [['tenant']] }), before.url)
  await put('key 0', { tenant: 't1' })
  expect(await count({ tenant: 't1' })).toBe(501)
  await eventually(
    'the index is filled',
    () => before.sql('select 1 from entity_field_kinds where filled = tags').length,
  )
  expect(await count({ tenant: 't1' })).toBe(501)
  expect(before.sql("select name from sqlite_schema where type = 'index' and name like 'booking%'")).toEqual([
    [expect.stringContaining('tenant')],
  ])
})

test('a store whose kinds have no fields gets no triggers, views or rows', async () => {
  const file = newFile()
  const { put } = await serve(declareBookings({ fields: undefined as never }), `sqlite:${file}`)
  await put('a', { at: 1 })
  using db = new DatabaseSync(file)
  const sql =
    "select name from sqlite_schema where type in ('trigger', 'view') union all select path from entity_field_values union all select path from entities"
  expect(db.prepare(sql).all()).toEqual([{ name: 'booking/a' }])
})

test('the command erases only with --yes and a selection, and leaves no trace in an export or the file', async () => {
  await using served = await hotel()
  const { entities, keysOfCommand: keys, file } = served
  for (const args of [
    ['--prefix', 'acme/'],
    ['--yes'],
    ['--prefix', '', '--yes'],
    ['--prefix', '""', '--yes'],
    ['--all', '--key', 'a', '--yes'],
  ])
    expect(await entities('erase', 'booking', ...args)).toMatchObject({ code: 2, stdout: '' })
  expect((await entities('erase', 'booking', '--prefix', 'acme/')).stderr).toContain('2 entities')
  const erase = async (...args: string[]) =>
    JSON.parse((await entities('erase', 'booking', '--yes', '--json', ...args)).stdout) as object
  expect(await erase('--prefix', 'acme/')).toEqual({ entities: 2, timers: 0, results: 2 })
  expect(await erase('--prefix', 'acme/')).toEqual({ entities: 0, timers: 0, results: 0 })
  expect(await erase('--key', 'other/')).toMatchObject({ entities: 0 })
  expect(await keys()).toEqual(['other/1'])

  const exported = newFile('all.jsonl')
  await entities('export', exported)
  expect(readFileSync(exported, 'utf8').match(/"resultBytes":"wQ=="/g)).toHaveLength(2)
  expect((await greenroom('entities', 'import', exported, '--store', `sqlite:${newFile()}`)).code).toBe(0)
  await served[Symbol.asyncDispose]()
  expect(readFileSync(file).includes(MAIL)).toBe(false)
  expect(await erase('--all')).toMatchObject({ entities: 1 })
})
