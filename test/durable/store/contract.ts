// The public contract of stores, and the further laws of format.ts, for every built-in store.
import { describe, expect, it } from 'vitest'
import type { BulkStore, DumpEntry } from '../../../durable/store/format.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import type { Store } from '../../../durable/store/store.ts'
import { withStatus } from '../../../durable/store/timer-status.ts'
import { storeContract } from '../../../store.ts'
import { eventually } from '../../support/eventually.ts'
import { bytes, opened, receipt, timer, write } from './support.ts'

const range = (length: number): number[] => Array.from({ length }, (_, at) => at)
const dumped = async (store: BulkStore): Promise<DumpEntry[]> => (await Array.fromAsync(store.dump())).flat()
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
export function describeBuiltInStore(name: string, newUrl: () => string | Promise<string>): void {
  const open = async (): Promise<BulkStore> => await opened(await newUrl())

  const newDatabase = async (): Promise<() => Promise<Store>> => {
    const url = await newUrl()
    // A store in memory ends with its last handle.
    await opened(url)
    return async () => await openStore(url)
  }

  describe(`the ${name} store`, async () => {
    for (const law of await storeContract(newDatabase)) it(`${law.name}`, law.check)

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

    it('has a new change stamp after a restore, by any handle', async () => {
      const url = await newUrl()
      const [store, other] = [await opened(url), await opened(url)]
      const stamps = [await store.changeStamp!()]
      for (const [index, writer] of [store, other].entries()) {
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

    it("fills its pages, counts its kinds, and lists one path's timers", async () => {
      const store = await open()
      const own = range(1_003).map((at) => timer('m/1', `timer:${at}`, { due: 1_003 - at, attempts: at === 0 ? 1 : 0 }))
      const large = range(6).map((at) => write(`l/${at}`, { state: new Uint8Array(1024 * 1024) }))
      const many = range(1_001).map((at) => write(`m/${at}`, { setTimers: at === 0 ? own : [] }))
      const journalPage = withStatus(timer('a/1', 'timer:page 0'), { type: 'page', lastError: '' })
      await store.commit([
        ...large,
        ...many,
        write('a/1', { setTimers: [journalPage, timer('ab/1', 'send:1', { attempts: 1 })] }),
      ])
      expect((await store.list('l/')).length).toBe(5)
      expect((await store.list('m/')).length).toBe(1_000)
      expect(names(await store.timersOf('m/1'))).toEqual(names(own.toReversed().slice(0, 1_000)))
      expect(await store.kinds()).toEqual([
        { kind: 'a', entities: 1, timers: 0, failing: 0 },
        { kind: 'ab', entities: 0, timers: 1, failing: 1 },
        { kind: 'l', entities: 6, timers: 0, failing: 0 },
        { kind: 'm', entities: 1_001, timers: 1_003, failing: 1 },
      ])
    })

    it('swaps timers, and leaves out a state on request', async () => {
      const store = await open()
      const set = timer('a/1', 'timer:t')
      await store.commit([write('a/1', { setTimers: [set] })])
      expect(await store.swapTimers!([{ from: set, to: { ...set, due: 9 } }], true)).toEqual([set.id])
      const [loaded] = await store.load([{ path: 'a/1', timer: 'timer:t', skipsState: true }])
      expect(loaded).toMatchObject({ state: undefined, timer: { due: 9 } })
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
  })
}
