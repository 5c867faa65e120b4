// The contract of stores: rows and receipts.
import assert from 'node:assert/strict'
import type { Store, StoreResult } from '../../durable/store/store.ts'
import {
  bytes,
  commit,
  entryOf,
  type Law,
  listAll,
  loadAll,
  pathsOf,
  range,
  receipt,
  textOf,
  timer,
  timersOf,
  write,
} from './samples.ts'

export const ROW_LAWS: Readonly<Record<string, Law>> = {
  'keeps its id and its data for the next handle': async (first, { open, close }) => {
    const { id, location } = first
    assert.match(id, /^[\w-]{1,64}$/)
    assert.equal(typeof location, 'string')
    await commit(first, write('a/1'))
    await close(first)
    const second = await open()
    assert.equal(second.id, id)
    assert.deepEqual(pathsOf(await listAll(second, '')), ['a/1'])
  },

  'loads what was committed, in order, without a state that is known': async (store) => {
    const set = timer('a/007', 'timer:1', { id: '007', error: '1e3', due: 4e12 })
    await commit(
      store,
      write('a/007', { rev: 2 ** 52, version: 3, receipts: [receipt('007')], setTimers: [set] }),
      write('a/', { rev: 1, state: bytes('') }),
    )
    const results = await loadAll(
      store,
      { path: 'a/7', id: '007', timer: 'timer:1' },
      { path: 'a/007', id: '007', timer: 'timer:1', knownRev: 1 },
      { path: 'a/007', id: '7', knownRev: 2 ** 52 },
      { path: 'a/' },
    )
    const nothing = { rev: 0, version: 0, state: undefined, receipt: undefined, timer: undefined, purged: 0 }
    const stored = { ...nothing, rev: 2 ** 52, version: 3 }
    assert.deepEqual(results.map(readable), [
      nothing,
      { ...stored, state: 'a/007', receipt: '007', timer: { ...set, body: 'timer:1' } },
      stored,
      { ...nothing, rev: 1, state: '' },
    ])
  },

  'refuses a whole write for its base or a receipt, and applies the others': async (store) => {
    await commit(
      store,
      ...range(4).map((at) => write(`a/${at}`, { rev: 5, receipts: [receipt(`r${at}`, at ? 99 : 10)] })),
    )
    await commit(store, write('c/1', { setTimers: range(5).map((at) => timer(`a/${at}`, 'timer:t')) }))
    await store.purge(50)
    const content = async (): Promise<unknown> => ({
      rows: (await loadAll(store, ...range(5).map((at) => ({ path: `a/${at}`, id: 'new' })))).map(readable),
      timers: await timersOf(store, 'a', 'b'),
    })
    const before = await content()
    const rest = { clearsTimers: true, setTimers: [timer('b/1', 'send:1')] }
    const refused = [
      write('a/0', { ...rest, base: 5, receipts: [receipt('new'), receipt('late', 10)] }),
      write('a/1', { ...rest, base: 5, receipts: [receipt('new'), receipt('r1')] }),
      write('a/2', { ...rest, receipts: [receipt('new')] }),
      write('a/3', { ...rest, base: 4, rev: 0, state: undefined }),
      write('a/4', { ...rest, base: 5 }),
    ]
    assert.deepEqual(await commit(store, ...refused), [])
    assert.deepEqual(await content(), before)
    assert.deepEqual(await commit(store, ...refused, write('a/5', { receipts: [receipt('r1', 11)] })), ['a/5'])
  },

  'applies receipts and timers also when it leaves or deletes the row': async (store) => {
    await commit(store, write('a/left', { rev: 5 }), write('a/deleted', { rev: 5 }))
    const revs = { 'a/left': [5, 5], 'a/deleted': [5, 0], 'a/absent': [0, 0] } as const
    const writes = Object.entries(revs).map(([path, [base, rev]]) =>
      write(path, { base, rev, state: undefined, receipts: [receipt('r')], setTimers: [timer(path, 'timer:t')] }),
    )
    assert.deepEqual(await commit(store, ...writes), pathsOf(writes).toSorted())
    const loaded = await loadAll(store, ...writes.map(({ path }) => ({ path, id: 'r', timer: 'timer:t' })))
    assert.deepEqual(
      loaded.map((one) => [one.rev, textOf(one.receipt), one.timer?.name]),
      [5, 0, 0].map((rev) => [rev, 'r', 'timer:t']),
    )
    assert.deepEqual(pathsOf(await listAll(store, '')), ['a/left'])
    const checks = pathsOf(writes).map((path) => write(path, { base: 5, rev: 5, state: undefined }))
    assert.deepEqual(await commit(store, ...checks), ['a/left'])
  },

  'lists by literal prefix in the order of UTF-8, in bounded pages': async (store) => {
    const sorted = ['', '%', '007', '7', 'B', '_', 'a', 'é', '\uffff', '😀', '\u{10ffff}x'].map((key) => `a/${key}`)
    const large = range(6).map((at) => write(`l/${at}`, { state: new Uint8Array(1024 * 1024) }))
    const many = range(1_001).map((at) => write(`m/${at}`))
    await commit(store, ...[...sorted.toReversed(), 'a0/', 'A/'].map((path) => write(path)), ...large, ...many)
    const list = async (prefix: string, after?: string): Promise<string[]> =>
      pathsOf(await listAll(store, prefix, after))
    assert.deepEqual(await list('a/'), sorted)
    assert.deepEqual(await list('a/', 'A/'), sorted)
    assert.deepEqual(await list('a/', 'a/é'), sorted.slice(-3))
    assert.deepEqual(await list('a/%'), ['a/%'])
    assert.deepEqual(await list('l/'), pathsOf(large))
    assert.deepEqual(await list('m/'), pathsOf(many).toSorted())
  },

  'purges the oldest receipts in slices, and raises purged only to those': async (store) => {
    await commit(store, write('a/1', { receipts: range(5_003).map((at) => receipt(`r${at}`, 5_003 - at)) }))
    const purge = async (before: number): Promise<object> => {
      const deleted = await store.purge(before)
      const [result] = await loadAll(store, { path: 'a/1' })
      return { deleted, purged: result!.purged }
    }
    assert.deepEqual(await purge(0), { deleted: 0, purged: 0 })
    assert.deepEqual(await purge(9_000), { deleted: 5_000, purged: 5_000 })
    assert.deepEqual(await purge(5_002), { deleted: 2, purged: 5_002 })
    assert.deepEqual(await purge(9_000), { deleted: 1, purged: 5_003 })
  },

  'has a new change stamp after each change of a row by any handle, if it has changeStamp': async (store, { open }) => {
    if (store.changeStamp === undefined) return
    const stamps = [await store.changeStamp()]
    for (const writer of [store, await open()]) {
      for (const change of [{ rev: 1 }, { base: 1, rev: 2 }, { base: 2, rev: 0, state: undefined }]) {
        await commit(writer, write('a/1', change))
        stamps.push(await store.changeStamp())
      }
    }
    assert.deepEqual(stamps, [...new Set(stamps)])
  },

  'loses and doubles no write of racing writers on two handles': async (store, { open }) => {
    const handles = [store, await open()]
    const accepted = new Map<string, string[]>(range(4).map((at) => [`a/${at}`, []]))
    await Promise.all(range(6).map((writer) => appendIds(handles[writer % 2]!, writer + 1, accepted)))
    const rows = await listAll(store, '')
    assert.deepEqual(
      rows.map(({ state }) => textOf(state)!.split(' ').toSorted()),
      [...accepted.values()].map((ids) => ids.toSorted()),
      'each row must hold the ids of exactly the writes that commit has returned',
    )
    for (const ids of accepted.values()) assert.equal(new Set(ids).size, ids.length, 'a receipt was accepted twice')
  },
}

/** A result with text in place of bytes, so that a failure can be read. */
function readable({ rev, version, state, receipt: result, timer: found, purged }: StoreResult): object {
  const shown = found && { ...entryOf(found), body: textOf(found.body) }
  return { rev, version, state: textOf(state), receipt: textOf(result), timer: shown, purged }
}

/** Appends ids to the states of rows, each with a receipt, and notes in `accepted` those that the store has applied. */
async function appendIds(store: Store, seed: number, accepted: ReadonlyMap<string, string[]>): Promise<void> {
  const draw = (below: number): number => {
    seed = (seed * 48_271) % 2_147_483_647
    return seed % below
  }
  for (const _ of range(30)) {
    const wanted = [draw(2), 2 + draw(2)].map((key) => ({ path: `a/${key}`, id: `r${draw(40)}` }))
    const writes = (await loadAll(store, ...wanted)).map(({ rev, state, receipt: found }, at) => {
      const { path, id } = wanted[at]!
      const ids = textOf(state)?.split(' ') ?? []
      assert.equal(found !== undefined, ids.includes(id), 'a state and its receipt must come from one snapshot')
      return write(path, { base: rev, state: bytes([...ids, id].join(' ')), receipts: [receipt(id)] })
    })
    const applied = await commit(store, ...writes)
    for (const { path, id } of wanted) if (applied.includes(path)) accepted.get(path)!.push(id)
  }
}
