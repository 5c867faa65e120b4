// The contract of stores: timers and sends.
import assert from 'node:assert/strict'
import { bytes, commit, entryOf, type Law, loadAll, namesOf, range, textOf, timer, timersOf, write } from './samples.ts'

export const TIMER_LAWS: Readonly<Record<string, Law>> = {
  'refuses the write of a timer that it does not have': async (store) => {
    const sends = range(3).map((at) => timer(`a/${at}`, 'send:1'))
    await commit(store, ...sends.map(({ path }) => write(path, { rev: 5 })), write('b/1', { setTimers: sends }))
    const applied = await commit(
      store,
      write('a/0', { base: 5, fired: sends[0] }),
      write('a/1', { base: 5, fired: { name: 'send:1', id: 'other' } }),
      write('a/2', { base: 5, fired: { name: 'send:2', id: sends[2]!.id } }),
      write('a/3'),
      write('a/4', { fired: sends[0] }),
    )
    assert.deepEqual(applied, ['a/0', 'a/3'])
  },

  "clears only its path's timers, and keeps sends and those that it sets": async (store) => {
    const own = ['timer:a', 'timer:b', 'send:1', 'send:2'].map((name) => timer('a/1', name))
    const other = timer('a/2', 'timer:a', { due: 2 })
    await commit(store, write('a/1', { rev: 1, setTimers: [...own, other] }))
    const again = timer('a/1', 'timer:b', { due: 0 })
    await commit(store, write('a/1', { base: 1, clearsTimers: true, deleteTimers: ['send:1'], setTimers: [again] }))
    assert.deepEqual(await timersOf(store, 'a'), [again, own[3]!, other].map(entryOf))
  },

  'tells the time in milliseconds since 1970, if it has time': async (store) => {
    const offsetMs = Math.abs(((await store.time?.()) ?? Date.now()) - Date.now())
    assert.ok(offsetMs < 60_000, `its time differs from this machine's by ${offsetMs} ms`)
  },

  'pages the due timers of some kinds': async (store) => {
    const set = range(1_003).map((at) => timer('a/1', `timer:${at}`, { due: at % 2, id: `i${at}` }))
    const others = [timer('ab/1', 'send:1'), timer('a/2', 'send:2', { due: 2 })]
    await commit(store, write('a/1', { setTimers: [...set, ...others] }))
    const first = await store.due(['a', 'c'], 1)
    assert.equal(first.length, 1_000)
    assert.deepEqual(
      namesOf([...first, ...(await store.due(['a'], 1, first.at(-1)))]),
      namesOf(set.toSorted((a, b) => a.due - b.due || (a.id < b.id ? -1 : 1))),
    )
  },

  'postpones a timer only under its id, and lists it as failing': async (store) => {
    const set = timer('a/1', 'timer:a')
    const others = [timer('a/1', 'timer:b'), timer('ab/1', 'send:1', { attempts: 1 })]
    await commit(store, write('a/1', { setTimers: [set, ...others] }))
    const failed = { ...entryOf(set), due: 9, attempts: 1, error: 'no' }
    await store.postpone(failed)
    await store.postpone({ ...failed, id: 'other', attempts: 2 })
    await store.postpone({ ...failed, name: 'timer:gone' })
    assert.deepEqual((await store.failing(['a'])).map(entryOf), [failed])
  },

  'swaps only unchanged timers and keeps their bodies, if it has swapTimers': swapLaw(true),
  'swaps timers in the same way when they need no sync, if it has swapTimers': swapLaw(false),
}

function swapLaw(mustSync: boolean): Law {
  return async (store) => {
    if (store.swapTimers === undefined) return
    const set = range(6).map((at) => timer('a/1', `timer:${at}`, { id: `i${at}` }))
    await commit(store, write('a/1', { setTimers: set }))
    const wrong = [{}, { id: 'other' }, { due: 2 }, { attempts: 1 }, { error: 'x' }, { name: 'timer:gone' }]
    const changed = { due: 9, attempts: 1, error: '"nö"\\' }
    const swaps = set.map((one, at) => ({ from: { ...one, ...wrong[at] }, to: { ...one, ...changed }, body: one.body }))
    assert.deepEqual(await store.swapTimers([{ ...swaps[0]!, body: bytes('other') }], mustSync), [])
    const answers = await Promise.all(range(3).map(() => store.swapTimers!(swaps, mustSync)))
    assert.deepEqual(answers.flat(), ['i0'])
    assert.deepEqual(await timersOf(store, 'a'), [...set.slice(1), swaps[0]!.to].map(entryOf))
    const [loaded] = await loadAll(store, { path: 'a/1', timer: 'timer:0' })
    assert.equal(textOf(loaded!.timer?.body), 'timer:0')
  }
}
