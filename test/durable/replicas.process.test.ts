import { expect, test } from 'vitest'
import { openNursery, run } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { add, counters } from './fixtures/counter.ts'
import { newFile } from './store/support.ts'

expectNothingLeft()

const KILLS = 3

/** Adds 1 to a key until `isOver`, and returns the count that each call reported. */
async function keepAdding(key: string, pids: Set<number>, isOver: () => boolean): Promise<number[]> {
  const counts: number[] = []
  while (!isOver()) {
    const { count, pid } = await counters.get(key).run(add, 1)
    counts.push(count)
    pids.add(pid)
  }
  return counts
}

/** Kills one serving process after another, each as soon as it has answered a call. */
async function killInTurn(pids: ReadonlySet<number>): Promise<void> {
  for (let kill = 0; kill < KILLS; kill++) {
    await eventually('two living processes have answered', () => pids.size >= kill + 2, 20_000)
    process.kill([...pids][kill]!, 'SIGKILL')
  }
  await eventually('the last one is replaced', () => pids.size >= KILLS + 2, 20_000)
}

test('while the processes that serve entities are killed, each call succeeds and commits once', async () => {
  const keys = Array.from({ length: 24 }, (_, index) => `key ${index}`)
  let results: number[][] = []
  let stored: unknown
  const main = async (): Promise<void> =>
    await openNursery(
      async (nursery) => {
        for (const name of ['a', 'b']) await nursery.startActor(name, { modules: [counters] })
        const pids = new Set<number>()
        let isOver = false
        const load = Promise.all(keys.map(async (key) => await keepAdding(key, pids, () => isOver)))
        const kills = killInTurn(pids).finally(() => {
          isOver = true
        })
        await Promise.all([load, kills])
        results = await load
        stored = Object.fromEntries(await Array.fromAsync(counters.list(), ({ key, state }) => [key, state.count]))
        nursery.cancel()
      },
      { strategy: 'one-for-one', maxRestarts: KILLS },
    )
  await run(main, { store: `sqlite:${newFile()}`, logLevel: 'error' })
  expect(results).toHaveLength(keys.length)
  for (const counts of results) expect(counts).toEqual(counts.map((_, index) => index + 1))
  expect(stored).toEqual(Object.fromEntries(keys.map((key, index) => [key, results[index]!.length])))
})
