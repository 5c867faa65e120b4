import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { OWN_PREFIX } from '../../durable/store/format.ts'
import type { Store } from '../../store.ts'
import { wrapStore } from './bank/fixtures/wrap-store.ts'
import { CountedStore } from './fixtures/counted-store.ts'
import { newFile } from './store/support.ts'
import { add, boxes, meshOf } from './support.ts'

/** Counts the most commits of calls that have run at the same time. */
class OverlapStore extends CountedStore {
  peak = 0

  override async open(): Promise<Store> {
    const inner = await super.open()
    let running = 0
    return wrapStore(inner, {
      commit: async (writes) => {
        if (writes.every(({ path }) => path.startsWith(OWN_PREFIX))) return await inner.commit(writes)
        running += 1
        this.peak = Math.max(this.peak, running)
        await new Promise(setImmediate)
        const applied = await inner.commit(writes)
        running -= 1
        return applied
      },
    })
  }
}

test.each([
  [1, 'SQLite', () => `sqlite:${newFile()}`],
  [2, 'a store without hasSingleWriter', () => `memory:${randomUUID()}`],
])('a busy replica runs %i commits at a time in %s', async (peak, _, newUrl) => {
  const store = new OverlapStore(newUrl())
  const { mesh } = await meshOf(store.url, 1)
  const keys = Array.from({ length: 640 }, (__, key) => String(key))
  const counts = await mesh.act(() => Promise.all(keys.map((key) => boxes.get(key).run(add, 1))))
  expect([new Set(counts), store.peak]).toEqual([new Set([1]), peak])
})
