import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { openMemory } from '../../durable/store/memory/memory.ts'
import { type OpenStore, type Store, storeContract } from '../../store.ts'

type Change = (inner: Store) => Partial<Record<keyof Store, unknown>>

/** Checks a store in memory with some methods replaced. Returns the laws that it breaks. */
async function brokenLaws(change: Change): Promise<string[]> {
  let handles = 0
  const laws = await storeContract(() => {
    const name = randomUUID()
    // A store in memory ends with its last handle.
    const anchor = openMemory(name)
    onTestFinished(async () => await anchor[Symbol.asyncDispose]())
    return () => {
      const inner = openMemory(name)
      handles += 1
      const close = async (): Promise<void> => {
        handles -= 1
        await inner[Symbol.asyncDispose]()
      }
      return { ...inner, ...change(inner), [Symbol.asyncDispose]: close } as Store
    }
  })
  const results = await Promise.allSettled(laws.map(({ check }) => check()))
  expect(handles).toBe(0)
  return laws.filter((_, at) => results[at]!.status === 'rejected').map(({ name }) => name)
}

/** Bases each write on the row's current revision. The commits of a handle take turns, so that none is refused by chance. */
function withoutRevisionCheck(inner: Store): Partial<Store> {
  let last = Promise.resolve<string[]>([])
  return {
    commit(writes) {
      last = last.then(async () => {
        const rows = await inner.load(writes)
        return await inner.commit(writes.map((write, at) => ({ ...write, base: rows[at]!.rev })))
      })
      return last
    },
  }
}

test('a store passes without the optional methods, with short answers and in any order of paths', async () => {
  const broken = await brokenLaws((inner) => ({
    changeStamp: undefined,
    swapTimers: undefined,
    load: ((wanted) => inner.load(wanted.slice(0, 1))) satisfies Store['load'],
    list: (async (...range) => (await inner.list(...range)).slice(0, 100)) satisfies Store['list'],
    commit: (async (writes) => (await inner.commit(writes)).toReversed()) satisfies Store['commit'],
  }))
  expect(broken).toEqual([])
})

test.each<[string, (inner: Store) => Partial<Store>, string]>([
  ['ignores the revision', withoutRevisionCheck, 'loses and doubles no write'],
  [
    'ignores the timer that has fired',
    (inner) => ({ commit: (writes) => inner.commit(writes.map((write) => ({ ...write, fired: undefined }))) }),
    'refuses the write of a timer',
  ],
  ['never purges', () => ({ purge: async () => 0 }), 'purges the oldest receipts'],
  ['lists the same page again', (inner) => ({ list: (prefix) => inner.list(prefix) }), 'lists by literal prefix'],
  ['answers no request', () => ({ load: async () => [] }), 'loads what was committed'],
  ['has a constant stamp', () => ({ changeStamp: async () => 'same' }), 'has a new change stamp'],
  ['has a new id for each handle', () => ({ id: randomUUID() }), 'keeps its id'],
])('a store that %s fails, and its handles are closed', async (_, change, law) => {
  expect(await brokenLaws(change)).toContainEqual(expect.stringContaining(law))
})

test('a wrong argument gets an error that says what to pass', async () => {
  await expect(storeContract('sqlite:x.db' as never)).rejects.toThrow('takes a function that creates a database')
  const [law] = await storeContract(() => ({ id: 'x' }) as unknown as OpenStore)
  await expect(law!.check()).rejects.toThrow('must return a function that opens the store')
})
