// A store module in memory, whose commits of calls a test can intercept.
import { randomUUID } from 'node:crypto'
import { OWN_PREFIX } from '../../durable/store/format.ts'
import { openMemory } from '../../durable/store/memory/memory.ts'
import type { Store } from '../../store.ts'

type Fault = (commit: () => Promise<string[]>) => Promise<string[]>
let fault: Fault | undefined

export function faults(next: Fault): Disposable {
  fault = next
  return {
    [Symbol.dispose]: () => {
      fault = undefined
    },
  }
}

export default function open(): Store {
  const store = openMemory(randomUUID(), true)
  const commit = store.commit.bind(store)
  return Object.assign(store, {
    commit(writes: Parameters<Store['commit']>[0]) {
      const isMark = writes.every(({ path }) => path.startsWith(OWN_PREFIX))
      return fault === undefined || isMark ? commit(writes) : fault(() => commit(writes))
    },
  })
}
