// What queries do on every store.
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { wholeKind } from '../../../durable/fields/stale-rows.ts'
import { readDeclaration, readLayouts } from '../../../durable/fields/declaration.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { currentActor, entity, type EntityQuery } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { opened } from '../store/support.ts'
import { anyKey, anyQuery, anyState, expectedKeys } from './model.ts'
import {
  type Booking,
  type Bookings,
  declareBookings,
  importStates,
  later,
  manyStates,
  noise,
  perform,
  range,
  serve,
  set,
} from './support.ts'

/** Returns the URL of an empty store, which lasts until the end of the test. The test must leave nothing behind. */
export type NewStore = () => Promise<{ url: string; store: BulkStore }>

export const storeAt =
  (newUrl: () => string | Promise<string>): NewStore =>
  async () => {
    const url = await newUrl()
    onTestFinished(watchLeftovers())
    return { url, store: await opened(url) }
  }

const INDEXES = [['tenant', 'status', 'at'], ['at'], ['status']]

async function stalePaths(store: BulkStore): Promise<string[]> {
  const { declaration } = await readDeclaration(store, 'booking')
  return (await store.countByFields(wholeKind('booking', declaration!.version))).stale
}

export async function untilRepaired(store: BulkStore): Promise<void> {
  await eventually('no row is stale', async () => (await stalePaths(store)).length === 0, 20_000)
}

/** Reads a query in pages of one size, each continued by the last cursor. */
export async function pagedKeys(
  bookings: Bookings,
  query: EntityQuery,
  limit: number,
  cursor?: string,
): Promise<string[]> {
  const page = await Array.fromAsync(bookings.list({ ...query, limit, cursor }))
  const rest = page.length < limit ? [] : await pagedKeys(bookings, query, limit, page.at(-1)!.cursor)
  return [...page.map(({ key }) => key), ...rest]
}

/** Compares random queries with the model, while calls and imports change the store. Returns the number of results. */
export async function checkRandomQueries(newStore: NewStore, seed: number, numRuns: number): Promise<number> {
  const { url, store } = await newStore()
  const bookings = declareBookings({ indexes: seed % 2 === 0 ? [] : INDEXES })
  const { mesh, put } = await serve(bookings, url)
  const states = new Map<string, Booking>()
  const write = async ([key, changes]: [string, Booking]): Promise<void> => {
    states.set(key, await put(key, { ...changes, marker: 1 }))
  }
  await Promise.all([...new Map(await fc.sample(fc.tuple(anyKey, anyState), { seed, numRuns: 120 }))].map(write))
  const step = fc.tuple(anyQuery, fc.integer({ min: 5, max: 60 }), fc.tuple(anyKey, anyState), fc.boolean())
  let results = 0
  for (const [query, limit, change, isImport] of await fc.sample(step, { seed, numRuns })) {
    if (isImport && !states.has(change[0])) {
      await importStates(store, [change])
      states.set(...change)
    } else await write(change)
    const { where, prefix = '' } = query
    const found = await mesh.act(async () => [
      await pagedKeys(bookings, query, limit),
      await bookings.count({ where, prefix }),
    ])
    expect({ seed, query, found }).toEqual({
      seed,
      query,
      found: [expectedKeys(states, query), expectedKeys(states, { where, prefix }).length],
    })
    results += expectedKeys(states, query).length
  }
  return results
}

export function describeQueries(name: string, newStore: NewStore): void {
  describe(`queries on ${name}`, { timeout: deadline(60_000) }, () => {
    it.each(fixedSeeds(2))('equal a filter in JavaScript, with seed %i', async (seed) => {
      expect(await checkRandomQueries(newStore, seed, 60)).toBeGreaterThan(100)
    })

    it('see each acknowledged call, timer and send, and nothing that has rolled back', async () => {
      const { url, store } = await newStore()
      const bookings = declareBookings({ indexes: INDEXES })
      const { mesh, put, keys, count } = await serve(bookings, url, 2)
      await Promise.all(
        range(40).map(async (at) => {
          await put(`key ${at % 20}`, { [at < 20 ? 'status' : 'at']: at })
          expect(await keys({ where: { [at < 20 ? 'status' : 'at']: at } })).toEqual([`key ${at % 20}`])
        }),
      )
      const failing = later((self) => {
        self.state['status'] = 'lost'
        throw new Error('declined')
      })
      await expect(mesh.act(() => bookings.get('key 1').run(perform, failing))).rejects.toThrow('declined')
      expect(await count({ status: 'lost' })).toBe(0)

      const staleWhileHeld: string[][] = []
      const held = later(async (self) => {
        staleWhileHeld.push(await stalePaths(store))
        self.send(bookings.get('target'), set, { status: 'sent' })
        self.delete()
      })
      await mesh.act(() =>
        bookings.get('key 2').run(
          perform,
          later((self) => self.setTimer('t', 0, perform, held)),
        ),
      )
      await eventually('the send has arrived', async () => (await count({ status: 'sent' })) === 1)
      expect([await count({ status: 2 }), staleWhileHeld, await stalePaths(store)]).toEqual([0, [[]], []])
    })

    it('wait for the repair of older rows, while calls go on', async () => {
      const { url, store } = await newStore()
      await importStates(store, manyStates(5_000))
      const { put, keys, count } = await serve(declareBookings({ indexes: INDEXES }), url, 2)
      const calls = range(50).map(async (at) => await put(`key ${at * 100}`, { status: 'changed' }))
      await Promise.all(calls)
      expect([await count({ status: 'unpaid' }), await count({ status: 'changed' })]).toEqual([450, 50])
      expect(await keys({ where: { tenant: 't3', status: 'unpaid' }, orderBy: { at: 'desc' }, limit: 2 })).toEqual([
        'key 4980',
        'key 4910',
      ])
      await untilRepaired(store)
      expect(await keys({ where: { status: 'paid' }, orderBy: { at: 'asc' } })).toHaveLength(4_500)
    })

    it('follow a changed function, helper, version, migration or index', async () => {
      const { url, store } = await newStore()
      await importStates(store, manyStates(1_200))
      const countUnder = async (options: Parameters<typeof declareBookings>[0], status: unknown) => {
        await using served = await serve(declareBookings(options), url)
        const count = await served.count({ status })
        await untilRepaired(store)
        return [count, served.log.filter((line) => line.includes('computed again')).length]
      }
      const withHelper = (helper: (state: Booking) => unknown) => (state: Booking) => ({ status: helper(state) })
      const byTenant = withHelper(({ tenant }) => tenant)
      // Only a row beyond those that a starting replica compares differs.
      const withRare = withHelper(({ tenant, at }) => (at === 999 ? 'rare' : tenant))
      expect(await countUnder({}, 'unpaid')).toEqual([120, 0])
      expect(await countUnder({ indexes: [['status']] }, 'unpaid')).toEqual([120, 0])
      expect(await countUnder({ fields: withHelper(({ status }) => status === 'paid') }, true)).toEqual([1_080, 0])
      expect(await countUnder({ fields: byTenant }, 't0')).toEqual([172, 1])
      expect(await countUnder({ fields: byTenant }, 't0')).toEqual([172, 0])
      expect(await countUnder({ fields: withRare, fieldsVersion: 2 }, 'rare')).toEqual([1, 0])
      expect(await countUnder({ migrations: [(old: Booking) => ({ ...old, status: 'new' })] }, 'new')).toEqual([
        1_200, 0,
      ])
      expect(await countUnder({}, 'unpaid')).toEqual([120, 0])
    })

    /** Key 999 is the last, and so beyond the sample of a starting replica. */
    const withLast = (last: () => unknown) =>
      declareBookings({ fields: ({ status, at }: Booking) => ({ status: at === 999 ? last() : status }) })

    it('follow a changed helper that affects only the last row, or throws for it', async () => {
      const { url, store } = await newStore()
      await importStates(store, manyStates(2_200))
      const expectUnder = async (last: () => unknown, status: string, expected: unknown): Promise<void> => {
        await using served = await serve(withLast(last), url)
        const answer = async () => await served.count({ status }).catch((error: { code: string }) => error.code)
        await eventually(`the answer is ${String(expected)}`, async () => (await answer()) === expected)
        if (typeof expected === 'number') await untilRepaired(store)
      }
      await expectUnder(() => 'old', 'old', 1)
      await expectUnder(() => 'new', 'new', 1)
      await expectUnder(() => JSON.parse('{'), 'new', 'FIELDS_FAILED')
      await expectUnder(() => 'old', 'old', 1)
    })

    it('follow a changed helper in a row that an old replica has written until it left', async () => {
      const { url, store } = await newStore()
      await importStates(store, manyStates(1_200))
      const bookings = withLast(() => currentActor().name)
      const { mesh, replicas, put, count } = await serve(bookings, url)
      await untilRepaired(store)
      await mesh.startActor('b', { modules: [bookings] })
      for (const at of range(20)) await put(`late ${at}`, { at: 999 })
      expect(await count({ status: 'a' })).toBeGreaterThan(0)
      await replicas[0]!.leave()
      await eventually('all rows have followed', async () => (await count({ status: 'b' })) === 21)
    })

    it('fail, and name the key, while the fields of one entity cannot be computed', async () => {
      const { url, store } = await newStore()
      await importStates(store, [
        ['bad/1', { status: ['secret'] }],
        ['good/1', { status: 'paid' }],
      ])
      const { put, keys, warnings } = await serve(declareBookings(), url)
      const failure = { code: 'FIELDS_FAILED', message: expect.stringContaining('"bad/1"') }
      await expect(keys({ where: { status: 'paid' } })).rejects.toMatchObject(failure)
      expect(await keys({ where: { status: 'paid' }, prefix: 'good/' })).toEqual(['good/1'])
      const warning = await eventually('the vitals warn', warnings)
      expect([warning.includes('"bad/1"'), warning.includes('secret')]).toEqual([true, false])
      expect(await put('bad/1', { at: 1 })).toMatchObject({ at: 1 })
      await put('bad/1', { status: 'paid' })
      expect(await keys({ where: { status: 'paid' } })).toEqual(['bad/1', 'good/1'])
      await eventually('the warning ends', async () => (await warnings()) === '')
    })

    it('yield large states whole and in order, stale or not', async () => {
      const { url, store } = await newStore()
      const { put, keys } = await serve(declareBookings(), url)
      const large = new Uint8Array(1_000_000)
      for (const at of range(8)) await put(`key ${2 * at}`, { at: 2 * at, large })
      await importStates(
        store,
        range(14).map((at) => [`key ${2 * at + 1}`, { at: 2 * at + 1, large }]),
      )
      const expected = range(28).filter((at) => at % 2 === 1 || at < 16)
      expect(await keys({ orderBy: { at: 'asc' } })).toEqual(expected.map((at) => `key ${at}`))
    })

    it('work for kinds and fields with names that SQL or the store could take for its own', async () => {
      const { url, store } = await newStore()
      const names = ['key', 'Stale', 'select', 'path', 'constructor', 'größe', 'a.b-c', 'x'.repeat(63)]
      const fields = ({ at }: Booking) => Object.fromEntries(names.map((field) => [field, at]))
      const options = { initial: () => ({}), fields, indexes: [names] }
      const kinds = ['sqlite', 'entity', 'entities', 'A.b-c', '7', 'k'.repeat(64), `${'k'.repeat(63)}2`].map((kind) =>
        entity<Booking>({ url: import.meta.url }, kind, { set }, options),
      )
      await using mesh = await openTestMesh({ store: url, logLevel: 'silent' })
      await mesh.startActor('a', { modules: kinds })
      await mesh.act(() => Promise.all(kinds.map((kind) => kind.get('a').run(set, { at: 1 }))))
      for (const layout of await readLayouts(store))
        await eventually(
          `${layout.kind} has its view and index`,
          () => store.indexFields(layout).then(() => true),
          15_000,
        )
      const where = Object.fromEntries(names.map((field) => [field, 1]))
      expect(await mesh.act(() => Promise.all(kinds.map((kind) => kind.count({ where }))))).toEqual(kinds.map(() => 1))
    })

    it('index any text that a state can hold, stored before the index or after it', async () => {
      const { url, store } = await newStore()
      const [key, start] = [noise(256), noise(250_000)]
      await using first = await serve(declareBookings(), url)
      await first.put(key, { tenant: `${start}b` })
      await first[Symbol.asyncDispose]()

      const bookings = declareBookings({ indexes: [['tenant'], ['tenant', 'status']] })
      const { mesh, put, keys, warnings } = await serve(bookings, url)
      const [layout] = await readLayouts(store)
      await eventually('the indexes are built', () => store.indexFields(layout!).then(() => true), 15_000)
      const others = ['a', 'c', 'd', 'e', 'f']
      await Promise.all([...others.map((end) => put(end, { tenant: start + end })), put('short', { tenant: 'acme' })])
      expect(await stalePaths(store)).toEqual([])
      expect(await keys({ where: { tenant: `${start}b` } })).toEqual([key])
      const sorted = await mesh.act(() => pagedKeys(bookings, { orderBy: { tenant: 'asc' } }, 100))
      expect(sorted).toEqual(['short', 'a', key, ...others.slice(1)])
      await eventually('nothing warns', async () => (await warnings()) === '', 15_000)
    })
  })
}
