import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { fieldText } from '../../../durable/fields/field-text.ts'
import { readFilters } from '../../../durable/fields/read-filters.ts'
import { entity, InvalidArgument, type Self } from '../../../index.ts'
import { StoreFailed } from '../../../store.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { newFile, opened } from '../store/support.ts'
import { type Booking, declareBookings, importStates, manyStates, serve } from './support.ts'

// The meshes end after `afterEach`.
beforeEach(() => onTestFinished(watchLeftovers()))

test('a malformed query is refused, and the error names its part', async () => {
  const bookings = declareBookings()
  const { mesh, put, keys } = await serve(bookings, 'memory:')
  await put('a', { at: 1 })
  const [first] = await mesh.act(() => Array.fromAsync(bookings.list({ orderBy: { at: 'asc' } })))
  const forged = Buffer.from(JSON.stringify(['', 'booking/\0'])).toString('base64url')
  const queries: [object, string][] = [
    [{ wher: {} }, 'where'],
    [{ where: { staus: 1 } }, 'tenant, status, at'],
    [{ orderBy: { constructor: 'asc' } }, 'constructor'],
    [{ where: 'status=paid' }, 'where'],
    [{ where: new Map([['status', 1]]) }, 'where'],
    [{ where: { tenant: undefined } }, 'where.tenant'],
    [{ where: { status: ['a'] } }, '{ in: [...] }'],
    [{ where: { status: {} } }, 'where.status'],
    [{ where: { status: { $gt: 1 } } }, 'gte'],
    [{ where: { status: { in: 'a' } } }, 'where.status.in'],
    [{ where: { status: { in: Array.from({ length: 10_001 }, () => 1) } } }, '10000'],
    [{ where: { at: { gt: null } } }, 'where.at.gt'],
    [{ where: { at: { gt: 1, lt: 'z' } } }, 'where.at'],
    [{ where: { at: new Date('soon') } }, 'where.at'],
    [{ where: { at: 1n } }, 'where.at'],
    [{ orderBy: { at: -1 } }, 'orderBy.at'],
    [{ prefix: undefined }, 'prefix'],
    [{ where: { status: { not: undefined } } }, 'where.status.not'],
    [{ where: { status: { not: { in: ['a'] } } } }, 'where.status.not'],
    [{ limit: '50' }, 'limit'],
    [{ cursor: 'a' }, 'cursor'],
    [{ cursor: forged }, 'cursor'],
    [{ cursor: first!.cursor, orderBy: { at: 'desc' } }, 'orderBy'],
  ]
  for (const [query, named] of queries) {
    const error = await failureOf(keys(query))
    expect([query, error]).toEqual([
      query,
      expect.objectContaining({ code: 'INVALID_ARGUMENT', message: expect.stringContaining(named) }),
    ])
  }
  expect(await keys({ limit: 0 })).toEqual([])
  expect(await keys({ where: undefined, after: undefined, cursor: '', orderBy: { at: 'DESC' as 'desc' } })).toEqual([
    'a',
  ])
})

test('a call whose fields are invalid fails, and changes nothing', async () => {
  const bookings = declareBookings({ fields: (state) => ({ ...state }), initial: () => ({ at: null }) })
  const { mesh, put } = await serve(bookings, 'memory:')
  for (const changes of [{ at: Number.NaN }, { at: Infinity }, { at: [] }, { at: new Date('soon') }, { other: 1 }])
    await expect(put('a', changes)).rejects.toMatchObject({ code: 'REMOTE_ACTOR_ERROR' })
  expect(await mesh.act(() => bookings.count())).toBe(0)
})

test('fields that are far larger than any state are refused', async () => {
  const { put } = await serve(declareBookings({ fields: ({ at = 0 }) => ({ at: 'x'.repeat(Number(at)) }) }), 'memory:')
  await expect(put('a', { at: 5e6 })).rejects.toMatchObject({ cause: { limit: 'MAX_FIELDS_BYTES' } })
})

test('a release on trial does not start if its fields throw on a stored state, and the old one still answers', async () => {
  const store = `sqlite:${newFile()}`
  await importStates(await opened(store), [...manyStates(1_100), ['old', { at: 1 }]])
  const { mesh, count } = await serve(declareBookings(), store)
  vi.stubEnv('GREENROOM_TRIAL_UNTIL', String(Date.now() + 600_000))
  onTestFinished(() => void vi.unstubAllEnvs())
  const changed = declareBookings({
    initial: () => ({ status: '' }),
    fields: ({ status }) => ({ status: (status as string).toLowerCase() }),
  })
  await expect(mesh.startActor('new', { modules: [changed] })).rejects.toThrow('booking "old"')
  expect(await count({ at: 1 })).toBe(2)
})

test('invalid options are refused when the kind is declared, or else when its replica starts', async () => {
  const atOnce: object[] = [
    { fields: async () => ({}) },
    { indexes: ['status'] },
    { indexes: [[]] },
    { indexes: [['at', 'at']] },
    { fields: undefined, indexes: [] },
  ]
  for (const options of atOnce) expect(() => declareBookings(options)).toThrow(InvalidArgument)
  const { mesh } = await serve(declareBookings(), 'memory:', 0)
  const atStart: [object, string][] = [
    [{ indexes: [['staus']] }, 'staus'],
    [{ publicFields: ['staus'] }, 'staus'],
    [{ fields: () => ({ "it's": 1 }) }, "it's"],
    [{ fields: () => ['status'] }, 'object'],
    [{ fields: (state: { user: Booking }) => ({ name: state.user['name'] }) }, 'initial state'],
  ]
  for (const [options, named] of atStart)
    await expect(mesh.startActor('a', { modules: [declareBookings(options)] })).rejects.toThrow(named)
})

test('erase needs exactly one selection, and an empty prefix is none', async () => {
  const bookings = declareBookings()
  const { mesh, put } = await serve(bookings, 'memory:')
  await put('a', { at: 1 })
  for (const options of [
    undefined,
    {},
    { prefix: '' },
    { prefix: undefined },
    { all: false },
    { all: 'yes' },
    { key: 'a', all: true },
    { where: {} },
  ])
    await expect(mesh.act(() => bookings.erase(options as never))).rejects.toThrow(InvalidArgument)
  expect(await mesh.act(() => bookings.count())).toBe(1)
})

test('a kind without fields pages and counts, and stores nothing for queries', async () => {
  const bookings = declareBookings({ fields: undefined as never })
  const { mesh, put, keys } = await serve(bookings, 'memory:')
  for (const key of ['a/1', 'a/2', 'a/3', 'b']) await put(key, { at: 1 })
  const [first] = await mesh.act(() => Array.fromAsync(bookings.list({ prefix: 'a/', limit: 1 })))
  expect(await keys({ prefix: 'a/', cursor: first!.cursor })).toEqual(['a/2', 'a/3'])
  expect(await mesh.act(() => Array.fromAsync(bookings.list({ after: 'a/3' })))).toEqual([
    { key: 'b', state: { at: 1 } },
  ])
  expect(await mesh.act(() => bookings.count({ prefix: 'a/' }))).toBe(3)
  await expect(keys({ where: { at: 1 } })).rejects.toThrow("the option 'fields'")
})

test('a store without the new methods serves calls, and names the method that a query or erase lacks', async () => {
  const bookings = declareBookings()
  const { mesh, put, keys, log } = await serve(bookings, new URL('fixtures/released-store.ts', import.meta.url).href)
  await put('a', { at: 1 })
  expect(await keys({ limit: 5 })).toEqual(['a'])
  const errors = [
    await failureOf(keys({ where: { at: 1 } })),
    await failureOf(mesh.act(() => bookings.erase({ key: 'a' }))),
  ]
  expect(errors).toEqual([expect.any(StoreFailed), expect.any(StoreFailed)])
  expect(errors).toMatchObject([
    { message: expect.stringContaining('queryByFields()') },
    { message: expect.stringContaining('eraseTimers()') },
  ])
  expect(log).toEqual([])
})

test("a store that does not know 'not' refuses it, and runs other queries", async () => {
  const { put, count } = await serve(declareBookings(), new URL('fixtures/store-without-not.ts', import.meta.url).href)
  await put('a', { at: 1 })
  expect(await count({ at: 1 })).toBe(1)
  await expect(count({ at: { not: 1 } })).rejects.toThrow('supportsNot')
})

test('the stored texts of fields never change', () => {
  const values = [null, false, true, 0, -0, 1.5, -1.5, new Date(1), 'a\0\uD800😀']
  expect(values.map((value) => fieldText(value, 'value'))).toEqual([
    '-',
    'b0',
    'b1',
    'n80000000000000000',
    'n80000000000000000',
    'nbff80000000000001.5',
    'n4007ffffffffffff-1.5',
    'dbff00000000000001',
    'sa\x01\x01\uD7FFd800😀',
  ])
})

test('a typed filter is read by the type of its field', () => {
  const types = { s: 'string', n: 'number', b: 'boolean', d: 'date', m: 'mixed' } as const
  const read = (...filters: string[]) =>
    readFilters(filters, { kind: 'k', fields: Object.entries(types).map(([name, type]) => ({ name, type })) })
  expect(read('s=007', 's = a=b c ', 's==" x"', 's=""', 'n>=-1.5', 'n<1e3', 'b=TRUE', 'm=1', 'm>2', 'd=null')).toEqual({
    s: { in: ['007', 'a=b c', ' x', ''] },
    n: { gte: -1.5, lt: 1_000 },
    b: { in: [true] },
    m: { in: [1, '1'], gt: 2 },
    d: { in: [null] },
  })
  expect(read('d>2026-05-31', 'd<=2026-06-01 14:00', 'd=2026-06-01T14:00:05+02:00')).toEqual({
    d: {
      gte: new Date('2026-06-01T00:00Z'),
      lte: new Date('2026-06-01T14:00Z'),
      in: [new Date('2026-06-01T12:00:05Z')],
    },
  })
  const [first, second] = [new Date('2026-06-01'), new Date('2026-06-02')]
  const meanings = {
    "s='unpaid', n='5',": { s: { in: ['unpaid'] }, n: { in: [5] } },
    "s=O'Brien,s=5\" nail,s='it''s, n=1'": { s: { in: ["O'Brien", '5" nail', "it's, n=1"] } },
    's<>paid,s != void,d!=NULL': { s: { not: ['paid', 'void'] }, d: { not: [null] } },
    'd=2026-06-01': { d: { gte: first, lt: second } },
    "d>=2026-06-01,d<='2026-06-01'": { d: { gte: first, lt: second } },
    'd<2026-06-01': { d: { lt: first } },
    's<=2026-06-01': { s: { lt: '2026-06-01U' } },
  }
  expect(Object.keys(meanings).map((text) => read(text))).toEqual(Object.values(meanings))
  for (const text of [...Object.keys(meanings), 'null', '2026-06-01', '\\"\n'])
    expect(read(`s=${JSON.stringify(text)}`)).toEqual({ s: { in: [text] } })
  for (const filters of [
    ['s'],
    ...['', 's=', 's!=', 's=a,b', 's=a and n=1', 's=a&n>1', "s='a' n=1", 's=>a', 's=!a', 's=“a”', "s='a"].map((one) => [
      one,
    ]),
    ['d!=2026-06-01'],
    ['d=2026-06-01', 'd=2026-06-03'],
    ['n=2026-06-01'],
    ['n="a"'],
    ['x=1'],
    ['n=1,5'],
    ['n='],
    ['b=yes'],
    ['d=2026-02-30'],
    ['d=today'],
    ['s="a'],
    ['n>1', 'n>2'],
  ])
    expect(() => read(...filters)).toThrow(InvalidArgument)
})

test('queries are typed from the fields', () => {
  interface Stay {
    status: 'unpaid' | 'paid'
    at?: Date
    guests: string[]
  }
  const pay = (self: Self<Stay>): void => void Object.assign(self.state, { status: 'paid' })
  const initial = (): Stay => ({ status: 'unpaid', guests: [] })
  const meta = (): { url: string } => ({ url: import.meta.url })
  const stays = entity(
    meta(),
    'stay',
    { pay },
    { initial, fields: ({ status, at }) => ({ status, at }), indexes: [['status', 'at']] },
  )
  const lists: AsyncIterable<{ state: Stay; cursor: string }>[] = [
    stays.list({ where: { status: { in: ['paid'] }, at: { gte: new Date() } }, orderBy: { at: 'desc' } }),
    stays.list({ where: { at: null }, cursor: undefined }),
  ]
  const mistakes = [
    // @ts-expect-error
    () => stays.list({ where: { status: 'payed' } }),
    // @ts-expect-error
    () => stays.count({ where: { guests: 'ada' } }),
    // @ts-expect-error
    () => stays.list({ where: { at: { gte: '2026-01-01' } } }),
    // @ts-expect-error
    () => stays.list({ orderBy: { time: 'asc' } }),
    // @ts-expect-error
    () => entity(meta(), 'stay', { pay }, { initial, fields: ({ status }) => ({ status }), indexes: [['at']] }),
    // @ts-expect-error
    () => entity(meta(), 'stay', { pay }, { initial, fields: ({ guests }) => ({ guests }) }),
  ]
  expect([lists.length, mistakes.length]).toEqual([2, 6])
})
