// The laws of store.ts and format.ts, for every built-in store.
import { describe, expect, it } from 'vitest'
import type { BulkStore, DumpEntry } from '../../../../patterns/entity/store/format.ts'
import { openStore } from '../../../../patterns/entity/store/open-store.ts'
import { eventually } from '../../../support/eventually.ts'
import { bytes, opened, receipt, textOf, timer, write } from './support.ts'

const range = (length: number): number[] => Array.from({ length }, (_, at) => at)
const dumped = async (store: BulkStore): Promise<DumpEntry[]> => (await Array.fromAsync(store.dump())).flat()
const paths = (rows: readonly { path: string }[]): string[] => rows.map(({ path }) => path)
const names = (timers: readonly { name: string }[]): string[] => timers.map(({ name }) => name)
const comparable = (entries: DumpEntry[]): string[] =>
  entries
    .map((entry) =>
      Object.entries(entry).map(([key, value]) => `${key}=${value instanceof Uint8Array ? value.join() : value}`),
    )
    .map((fields) => fields.toSorted().join(' '))
    .toSorted()

async function* pagesOf(...pages: (DumpEntry[] | Error)[]): AsyncGenerator<DumpEntry[]> {
  for (const page of pages) {
    if (page instanceof Error) throw page
    yield page
  }
}

/** @param newUrl returns the URL of an empty store */
export function storeContract(name: string, newUrl: () => string | Promise<string>): void {
  const open = async (): Promise<BulkStore> => await opened(await newUrl())

  describe(`the ${name} store`, () => {
    it('keeps its id with its data, and is created only on request', async () => {
      const url = await newUrl()
      await expect(openStore(url, { create: false })).rejects.toMatchObject({ code: 'STORE_FAILED' })
      const [a, b] = await Promise.all([opened(url), opened(url)])
      expect(a.id).toMatch(/^[\w-]{1,64}$/)
      expect(b.id).toBe(a.id)
      expect((await open()).id).not.toBe(a.id)
      await a[Symbol.asyncDispose]()
      await expect(a.load([{ path: 'a/1' }])).rejects.toMatchObject({ code: 'STORE_FAILED' })
      expect(await b.commit([write('a/1')])).toEqual(['a/1'])
    })

    it('has a new change stamp after each change of a row, by any handle', async () => {
      const url = await newUrl()
      const [store, other] = [await opened(url), await opened(url)]
      const stamps = [await store.changeStamp!()]
      for (const [index, writer] of [store, other].entries()) {
        for (const change of [{ rev: 1 }, { base: 1, rev: 2 }, { base: 2, rev: 0, state: undefined }]) {
          await writer.commit([write('a/1', change)])
          stamps.push(await store.changeStamp!())
        }
        await writer.restore(pagesOf([{ type: 'entity', path: `b/${index}`, rev: 1, version: 0, state: bytes('') }]))
        stamps.push(await store.changeStamp!())
      }
      expect([...new Set(stamps)]).toEqual(stamps)
    })

    it('keeps its change stamp while it is only read, and has none once it is closed', async () => {
      const store = await open()
      await store.commit([write('a/1')])
      // PostgreSQL's own upkeep may write at any time.
      await eventually('reads leave the stamp', async () => {
        const before = await store.changeStamp!()
        await store.load([{ path: 'a/1' }])
        await store.due(['a'], 1)
        await store.purge(1)
        return (await store.changeStamp!()) === before
      })
      await store[Symbol.asyncDispose]()
      await expect(store.changeStamp!()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    })

    it('loads what was committed, in order, without a state that is known', async () => {
      const store = await open()
      const set = timer('a/007', 'timer:1', { id: '007', error: '1e3', due: 4e12 })
      await store.commit([
        write('a/007', { rev: 2 ** 52, version: 3, receipts: [receipt('007')], setTimers: [set] }),
        write('a/', { state: bytes('') }),
      ])
      const [none, all, known, empty] = await store.load([
        { path: 'a/7', id: '007', timer: 'timer:1' },
        { path: 'a/007', id: '007', timer: 'timer:1', knownRev: 1 },
        { path: 'a/007', id: '7', knownRev: 2 ** 52 },
        { path: 'a/' },
      ])
      expect(none).toEqual({ rev: 0, version: 0, purged: 0 })
      expect(known).toEqual({ rev: 2 ** 52, version: 3, purged: 0 })
      expect([all!.state, all!.receipt, empty!.state].map(textOf)).toEqual(['a/007', '007', ''])
      expect({ ...all!.timer, body: textOf(all!.timer!.body) }).toEqual({ ...set, body: 'timer:1' })
    })

    it('refuses a whole write for its base or a receipt, and applies the others', async () => {
      const store = await open()
      await store.commit(
        range(4).map((at) => write(`a/${at}`, { rev: 5, receipts: [receipt(`r${at}`, at ? 99 : 10)] })),
      )
      await store.purge(50)
      const before = comparable(await dumped(store))
      const rest = { clearsTimers: true, setTimers: [timer('b/1', 'send:1')] }
      const refused = [
        write('a/0', { ...rest, base: 5, receipts: [receipt('new'), receipt('late', 10)] }),
        write('a/1', { ...rest, base: 5, receipts: [receipt('new'), receipt('r1')] }),
        write('a/2', { ...rest, receipts: [receipt('new')] }),
        write('a/3', { ...rest, base: 4, rev: 0, state: undefined }),
        write('a/4', { ...rest, base: 5 }),
      ]
      expect(await store.commit(refused)).toEqual([])
      expect(comparable(await dumped(store))).toEqual(before)
      expect(await store.commit([...refused, write('a/5', { receipts: [receipt('r1', 11)] })])).toEqual(['a/5'])
    })

    it('refuses the write of a timer that it does not have', async () => {
      const store = await open()
      const sends = range(3).map((at) => timer(`a/${at}`, 'send:1'))
      await store.commit([...sends.map(({ path }) => write(path, { rev: 5 })), write('b/1', { setTimers: sends })])
      const applied = await store.commit([
        write('a/0', { base: 5, fired: sends[0] }),
        write('a/1', { base: 5, fired: { name: 'send:1', id: 'other' } }),
        write('a/2', { base: 5, fired: { name: 'send:2', id: sends[2]!.id } }),
        write('a/3'),
        write('a/4', { fired: sends[0] }),
      ])
      expect(applied).toEqual(['a/0', 'a/3'])
    })

    it('may answer only the first requests of a large load', async () => {
      const store = await open()
      const large = new Uint8Array(1024 * 1024)
      const rest = (path: string) => ({
        receipts: [{ ...receipt('r'), result: large }],
        setTimers: [timer(path, 'timer:t', { body: large })],
      })
      await store.commit(range(8).map((at) => write(`a/${at}`, { rev: at + 1, state: large, ...rest(`a/${at}`) })))
      const revs = async (more: (at: number) => object): Promise<number[]> =>
        (await store.load(range(8).map((at) => ({ path: `a/${at}`, ...more(at) })))).map(({ rev }) => rev)
      // A store in memory copies nothing.
      const first = (count: number): number[] => range(name === 'memory' ? 8 : count).map((at) => at + 1)
      expect(await revs(() => ({}))).toEqual(first(5))
      expect(await revs(() => ({ id: 'r', timer: 'timer:t' }))).toEqual(first(2))
      expect(await revs((at) => ({ knownRev: at + 1 }))).toHaveLength(8)
    })

    it('applies receipts and timers also when it leaves or deletes the row', async () => {
      const store = await open()
      await store.commit([write('a/left', { rev: 5 }), write('a/deleted', { rev: 5 })])
      const revs = { 'a/left': [5, 5], 'a/deleted': [5, 0], 'a/absent': [0, 0] } as const
      const writes = Object.entries(revs).map(([path, [base, rev]]) =>
        write(path, { base, rev, state: undefined, receipts: [receipt('r')], setTimers: [timer(path, 'timer:t')] }),
      )
      expect(await store.commit(writes)).toHaveLength(3)
      const loaded = await store.load(writes.map(({ path }) => ({ path, id: 'r', timer: 'timer:t' })))
      expect(loaded.map((one) => [one.rev, textOf(one.receipt), one.timer?.name])).toEqual(
        [5, 0, 0].map((rev) => [rev, 'r', 'timer:t']),
      )
      expect(paths(await store.list(''))).toEqual(['a/left'])
      const checks = paths(writes).map((path) => write(path, { base: 5, rev: 5, state: undefined }))
      expect(await store.commit(checks)).toEqual(['a/left'])
    })

    it("clears only its path's timers, and keeps sends and those that it sets", async () => {
      const store = await open()
      const own = ['timer:a', 'timer:b', 'send:1', 'send:2'].map((one) => timer('a/1', one))
      await store.commit([write('a/1', { rev: 1, setTimers: [...own, timer('a/2', 'timer:a')] })])
      const setTimers = [timer('a/1', 'timer:b', { due: 0 })]
      await store.commit([write('a/1', { base: 1, clearsTimers: true, deleteTimers: ['send:1'], setTimers })])
      expect(names(await store.timersOf('a/1'))).toEqual(['timer:b', 'send:2'])
      expect(await store.timersOf('a/2')).toHaveLength(1)
    })

    it('pages the due timers of some kinds, and postpones one only under its id', async () => {
      const store = await open()
      const set = range(1_003).map((at) => timer('a/1', `timer:${at}`, { due: at % 2, id: `i${at}` }))
      const others = [timer('ab/1', 'send:1', { attempts: 1 }), timer('a/2', 'send:2', { due: 2 })]
      await store.commit([write('a/1', { setTimers: [...set, ...others] })])
      const first = await store.due(['a', 'c'], 1)
      expect(first).toHaveLength(1_000)
      expect(names([...first, ...(await store.due(['a'], 1, first.at(-1)))])).toEqual(
        names(set.toSorted((a, b) => a.due - b.due || (a.id < b.id ? -1 : 1))),
      )
      expect(await store.timersOf('a/1')).toHaveLength(1_000)
      const failed = { ...first[0]!, due: 9, attempts: 1, error: 'no' }
      await store.postpone(failed)
      await store.postpone({ ...failed, id: 'other', attempts: 2 })
      await store.postpone({ ...failed, name: 'timer:gone' })
      expect(await store.failing(['a'])).toEqual([failed])
      expect(await store.kinds()).toEqual([
        { kind: 'a', entities: 1, timers: 1_004, failing: 1 },
        { kind: 'ab', entities: 0, timers: 1, failing: 1 },
      ])
    })

    it.each([true, false])('swaps only unchanged timers, and keeps their bodies (synced: %s)', async (mustSync) => {
      const store = await open()
      const set = range(6).map((at) => timer('a/1', `timer:${at}`))
      await store.commit([write('a/1', { setTimers: set })])
      const wrong = [{}, { id: 'other' }, { due: 2 }, { attempts: 1 }, { error: 'x' }, { name: 'timer:gone' }]
      const changed = { due: 9, attempts: 1, error: '"nö"\\' }
      const swaps = set.map((one, at) => ({
        from: { ...one, ...wrong[at] },
        to: { ...one, ...changed },
        body: one.body,
      }))
      expect(await store.swapTimers!([{ ...swaps[0]!, body: bytes('other') }], mustSync)).toEqual([])
      const answers = await Promise.all(range(3).map(async () => await store.swapTimers!(swaps, mustSync)))
      expect(answers.flat()).toEqual([set[0]!.id])
      const [loaded] = await store.load([{ path: 'a/1', timer: 'timer:0', skipsState: true }])
      expect(loaded).toMatchObject({ state: undefined, timer: changed })
      expect(textOf(loaded!.timer!.body)).toBe('timer:0')
      expect(await store.kinds()).toMatchObject([{ timers: 6, failing: 1 }])
    })

    it('lists by literal prefix in the order of UTF-8, in bounded pages', async () => {
      const store = await open()
      const sorted = ['', '%', '007', '7', 'B', '_', 'a', 'é', '\uffff', '😀', '\u{10ffff}x'].map((key) => `a/${key}`)
      const large = range(6).map((at) => write(`l/${at}`, { state: new Uint8Array(1024 * 1024) }))
      const many = range(1_001).map((at) => write(`m/${at}`))
      await store.commit([...[...sorted.toReversed(), 'a0/', 'A/'].map((path) => write(path)), ...large, ...many])
      expect(paths(await store.list('a/'))).toEqual(sorted)
      expect(paths(await store.list('a/', 'A/'))).toEqual(sorted)
      expect(paths(await store.list('a/', 'a/é'))).toEqual(sorted.slice(-3))
      expect(paths(await store.list('a/%'))).toEqual(['a/%'])
      expect(await store.list('a/', sorted.at(-1))).toEqual([])
      expect((await store.list('l/')).length).toBe(5)
      expect((await store.list('m/')).length).toBe(1_000)
    })

    it('purges the oldest receipts in slices, and raises purged only to those', async () => {
      const store = await open()
      await store.commit([write('a/1', { receipts: range(5_003).map((at) => receipt(`r${at}`, 5_003 - at)) })])
      const purge = async (before: number) => [
        await store.purge(before),
        (await store.load([{ path: 'a/1' }]))[0]!.purged,
      ]
      expect(await purge(0)).toEqual([0, 0])
      expect(await purge(9_000)).toEqual([5_000, 5_000])
      expect(await purge(5_002)).toEqual([2, 5_002])
      expect(await purge(9_000)).toEqual([1, 5_003])
    })

    it('dumps one snapshot beside writers, and restores all of it or nothing', async () => {
      const [from, to] = [await open(), await open()]
      await from.commit([write('a/1', { receipts: [receipt('r')], setTimers: [timer('a/2', 'send:1')] })])
      const entries = await dumped(from)
      expect(entries.map(({ type }) => type)).toEqual(['entity', 'timer', 'receipt'])
      await expect(to.restore(pagesOf(entries, new Error('cut off')))).rejects.toThrow('cut off')
      await expect(to.restore(pagesOf(entries, entries.slice(0, 1)))).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
      })
      await expect(from.restore(pagesOf(entries.slice(1)))).rejects.toThrow('send:1')
      expect(await dumped(to)).toEqual([])
      await to.restore(pagesOf(entries))
      await to.restore(pagesOf([{ type: 'receipt', path: 'a/1', ...receipt('r', 1) }]))
      expect(comparable(await dumped(to))).toEqual(comparable(entries))
      await from.commit(range(1_000).map((at) => write(`b/${at}`)))
      const seen: DumpEntry[] = []
      for await (const page of from.dump()) {
        if (seen.length === 0) await from.commit([write('c/1', { receipts: [receipt('later')] })])
        seen.push(...page)
      }
      expect(seen.length).toBe(1_003)
    })

    it('loses and doubles no write of racing writers on two handles', async () => {
      const url = await newUrl()
      const handles = [await opened(url), await opened(url)]
      const model = new Map<string, string[]>(range(4).map((at) => [`a/${at}`, []]))
      let refusals = 0
      await Promise.all(
        range(6).map(async (writer) => {
          let seed = writer + 1
          const draw = (below: number): number => {
            seed = (seed * 48_271) % 2_147_483_647
            return seed % below
          }
          const store = handles[writer % 2]!
          for (const _ of range(30)) {
            const wanted = [draw(2), 2 + draw(2)].map((key) => ({ path: `a/${key}`, id: `r${draw(40)}` }))
            const writes = (await store.load(wanted)).map(({ rev, state, receipt: found }, at) => {
              const { path, id } = wanted[at]!
              const ids = textOf(state)?.split(' ') ?? []
              expect(found !== undefined).toBe(ids.includes(id))
              return write(path, { base: rev, state: bytes([...ids, id].join(' ')), receipts: [receipt(id)] })
            })
            const accepted = await store.commit(writes)
            for (const { path, id } of wanted) if (accepted.includes(path)) model.get(path)!.push(id)
            refusals += 2 - accepted.length
          }
        }),
      )
      expect(refusals).toBeGreaterThan(0)
      const rows = await handles[0]!.list('')
      expect(rows.map(({ state }) => textOf(state)!.split(' ').toSorted())).toEqual(
        [...model.values()].map((ids) => [...new Set(ids)].toSorted()),
      )
      for (const ids of model.values()) expect(new Set(ids).size).toBe(ids.length)
    })
  })
}
