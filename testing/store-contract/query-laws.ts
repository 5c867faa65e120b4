// The rules for fields, queries and erasing. A store without those methods passes.
import assert from 'node:assert/strict'
import { STORE_PAGE } from '../../durable/store/format.ts'
import type { StoredFields, StoreQuery } from '../../durable/store/store-queries.ts'
import type { Store, StoreWrite } from '../../durable/store/store.ts'
import {
  bytes,
  commit,
  type Law,
  loadAll,
  namesOf,
  pathsOf,
  range,
  receipt,
  textOf,
  timer,
  timersOf,
  write,
} from './samples.ts'

const ALL: StoreQuery = { kind: 'a', version: 7, from: 'a/', to: 'a0', where: [], order: [], limit: STORE_PAGE }
const LAYOUT = {
  kind: 'a',
  fields: [
    { name: 'x', type: 'string' },
    { name: 'y', type: 'string' },
  ],
} as const

const fields = (x: string, y: string = 's', version: number = ALL.version): StoredFields => ({
  version,
  values: { x, y },
})
const row = (path: string, x: string, y?: string): StoreWrite => write(path, { fields: fields(x, y) })

/** Returns the paths, after checking that the count agrees. */
async function find(store: Store, query: Partial<StoreQuery> = {}): Promise<string[]> {
  const { rows, stale } = await store.queryByFields!({ ...ALL, ...query })
  if (query.after === undefined && query.limit === undefined) {
    const counted = await store.countByFields!({ ...ALL, ...query })
    assert.deepEqual(
      [counted.count, counted.stale.toSorted()],
      [rows.length, stale.toSorted()],
      'count must agree with query',
    )
  }
  return pathsOf(rows)
}

async function stalePaths(store: Store, version: number = ALL.version): Promise<string[]> {
  return (await store.queryByFields!({ ...ALL, version, limit: 0 })).stale.toSorted()
}

const ifItQueries =
  (law: Law): Law =>
  async (store, handles) => {
    if (store.queryByFields !== undefined) await law(store, handles)
  }

export const QUERY_LAWS: Readonly<Record<string, Law>> = {
  'commits fields with their row, or not at all': ifItQueries(async (store, { open }) => {
    const first = row('a/1', 'sone')
    await commit(store, first, row('ab/1', 'sone'))
    await commit(store, write('a/1', { base: first.rev + 1, fields: fields('srefused') }))
    const { rows, stale } = await (await open()).queryByFields!(ALL)
    const found = rows.map(({ path, rev, state, values }) => [path, rev, textOf(state), { ...values }])
    assert.deepEqual([found, stale], [[['a/1', first.rev, 'a/1', { x: 'sone', y: 's' }]], []])
    await commit(store, write('a/1', { base: first.rev, rev: first.rev, state: undefined, receipts: [receipt('r')] }))
    assert.deepEqual(await find(store), ['a/1'], 'a write that leaves the row must leave its fields')
    await commit(store, write('a/1', { base: first.rev, rev: 0, state: undefined }))
    assert.deepEqual([await find(store), await stalePaths(store)], [[], []])
  }),

  'reports each row that lacks fields of the version as stale': ifItQueries(async (store) => {
    const changed = row('a/changed', 's')
    await commit(store, write('a/none'), write('b/none'))
    await commit(store, changed, row('a/current', 's'), write('a/older', { fields: fields('s', 's', 6) }))
    await commit(store, write('a/newer', { fields: fields('s', 's', 8) }), write('a/changed', { base: changed.rev }))
    assert.deepEqual(await stalePaths(store), ['a/changed', 'a/newer', 'a/none', 'a/older'])
    assert.deepEqual(await find(store), ['a/current'])
    if (store.staleKinds !== undefined) assert.deepEqual(await store.staleKinds(new Map([['a', ALL.version]])), ['a'])
    assert.deepEqual(await store.countByFields!({ ...ALL, version: 0, from: 'a/n' }), { count: 3, stale: [] })
    await commit(store, ...range(STORE_PAGE).map((at) => write(`a/${at}`)))
    assert.equal(new Set(await stalePaths(store)).size, STORE_PAGE)
  }),

  'sets fields only for the revision that they were computed from': ifItQueries(async (store) => {
    const [kept, changed] = [write('a/kept'), write('a/changed')]
    await commit(store, kept, changed)
    await commit(store, write('a/changed', { base: changed.rev }))
    await store.setFields!(
      [kept, changed, write('a/absent')].map(({ path, rev }) => ({ path, rev, fields: fields('s') })),
    )
    assert.deepEqual([await find(store), await stalePaths(store)], [['a/kept'], ['a/changed']])
    const [loaded] = await loadAll(store, { path: 'a/kept' })
    assert.deepEqual([loaded!.rev, textOf(loaded!.state)], [kept.rev, 'a/kept'])
  }),

  'compares fields by their UTF-8 bytes, with or without an index': ifItQueries(async (store) => {
    const texts = ['s', 's\x01', 's "\\%_', "s';--", 'sB', 'sa', 'sé', 's\uFFFD', 's😀']
    const paths = range(texts.length).map((at) => `a/${texts.length - at}`)
    await commit(store, ...texts.map((text, at) => row(paths[at]!, text)))
    const order = [{ field: 'x', isDescending: false }]
    for (const indexes of [[], [['x']], [['y', 'x']]]) {
      await store.indexFields?.({ ...LAYOUT, indexes })
      for (const index of [undefined, ['x'], ['y', 'x']]) {
        assert.deepEqual(await find(store, { index, order }), paths)
        assert.deepEqual(
          await find(store, { index, order, where: [{ field: 'x', from: 'sB', to: 's😀' }] }),
          paths.slice(4, -1),
        )
        assert.deepEqual(
          await find(store, { index, order, where: [{ field: 'x', in: texts.slice(1, 4) }] }),
          paths.slice(1, 4),
        )
        assert.deepEqual(await find(store, { index, where: [{ field: 'x', in: [] }] }), [])
        assert.deepEqual(await find(store, { index, from: 'a/2', to: 'a/4', where: [{ field: 'y', in: ['s'] }] }), [
          'a/2',
          'a/3',
        ])
      }
    }
  }),

  "leaves out the rows that meet a condition of 'not', if it supports that": ifItQueries(async (store) => {
    if (store.supportsNot !== true) return
    await commit(store, row('a/1', '-'), row('a/2', 'sa'), row('a/3', 'sb'), row('a/4', 'sc', 'sy'))
    const not = [{ field: 'x', in: ['sa', 'sb'] }]
    assert.deepEqual(await find(store, { not }), ['a/1', 'a/4'])
    assert.deepEqual(await find(store, { not: [...not, { field: 'y', from: 'sx', to: 'sz' }] }), ['a/1'])
    assert.equal((await find(store, { not: [{ field: 'x', in: [] }] })).length, 4)
  }),

  'applies a limit above 1,000, if it supports that': ifItQueries(async (store) => {
    if (store.supportsAnyLimit !== true) return
    for (const at of range(2)) await commit(store, ...range(STORE_PAGE).map((n) => row(`a/${at} ${n}`, 'sa')))
    assert.equal((await find(store, { limit: STORE_PAGE + 1 })).length, STORE_PAGE + 1)
  }),

  'continues after a row in any order, and sorts equal rows by path': ifItQueries(async (store) => {
    await commit(store, row('a/1', 'sa', 'sb'), row('a/2', 'sa', 'sa'), row('a/3', 'sb', 'sa'), row('a/4', 'sa', 'sb'))
    const orders = { '': '1234', x: '1243', X: '3421', xy: '2143', xY: '4123', Xy: '3214', XY: '3412' }
    for (const [letters, expected] of Object.entries(orders)) {
      const order = Array.from(letters, (letter) => ({ field: letter.toLowerCase(), isDescending: letter < 'a' }))
      const { rows } = await store.queryByFields!({ ...ALL, order })
      assert.deepEqual(
        pathsOf(rows),
        Array.from(expected, (key) => `a/${key}`),
        `the order ${JSON.stringify(order)}`,
      )
      for (const [at, after] of rows.entries())
        assert.deepEqual(await find(store, { order, after, limit: 2 }), pathsOf(rows.slice(at + 1, at + 3)))
    }
  }),

  'ends the page of a query with the row that passes 4 MiB': ifItQueries(async (store) => {
    const state = new Uint8Array(1024 * 1024)
    await commit(store, ...range(7).map((at) => write(`a/${at}`, { state, fields: fields('s') })))
    assert.equal((await store.queryByFields!(ALL)).rows.length, 5)
  }),

  'erases the timers and sends of a range of paths': async (store) => {
    if (store.eraseTimers === undefined) return
    const inside = range(STORE_PAGE + 1).map((at) => timer(`a/b${at % 3}`, at === 0 ? 'timer:t' : `send:${at}`))
    await commit(
      store,
      write('b/1', { setTimers: [...inside, timer('a/a', 'send:below'), timer('a/c', 'send:above')] }),
    )
    const paths = { from: 'a/b0', to: 'a/c' }
    const erased = [await store.eraseTimers(paths), await store.eraseTimers(paths)]
    assert.equal(erased[0]!.length, STORE_PAGE)
    assert.deepEqual(namesOf(erased.flat()).toSorted(), namesOf(inside).toSorted())
    assert.deepEqual(namesOf(await timersOf(store, 'a')).toSorted(), ['send:above', 'send:below'])
  },

  'erases the results of a range of paths, and keeps their receipts': async (store) => {
    if (store.eraseResults === undefined) return
    const receipts = [receipt('full'), { ...receipt('empty'), result: bytes('') }]
    await commit(store, ...['a/a', 'a/b', 'a/c'].map((path) => write(path, { receipts })))
    const eraseAll = async (cursor?: string): Promise<number> => {
      const step = await store.eraseResults!({ from: 'a/b', to: 'a/c' }, bytes('erased'), cursor)
      return step.count + (step.cursor === undefined ? 0 : await eraseAll(step.cursor))
    }
    assert.deepEqual([await eraseAll(), await eraseAll()], [1, 0])
    const wanted = ['a/a', 'a/b', 'a/c'].flatMap((path) => receipts.map(({ id }) => ({ path, id })))
    const results = (await loadAll(store, ...wanted)).map((result) => textOf(result.receipt))
    assert.deepEqual(results, ['full', '', 'erased', '', 'full', ''])
  },
}
