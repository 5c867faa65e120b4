// A store module in memory, which several meshes can share, and whose commits a test can delay.
import { randomUUID } from 'node:crypto'
import { onTestFinished } from 'vitest'
import { openMemory } from '../../../../durable/store/memory/memory.ts'
import { type Store, StoreFailed, type StoreWrite } from '../../../../durable/store/store.ts'
import { decodeRun } from '../../../../durable/workflow/local-calls.ts'
import type { RunState } from '../../../../index.ts'
import { wrapStore } from '../../bank/fixtures/wrap-store.ts'

/** Lets a delayed write reach the store. Returns whether the store has accepted it. */
type Deliver = () => Promise<boolean>

let current: Store | undefined

/** Makes the store that this module opens during a test. */
export function sharedStore({ canQuery = true } = {}) {
  const inner = openMemory(randomUUID(), true)
  onTestFinished(async () => await inner[Symbol.asyncDispose]())
  let intercept: ((writes: readonly StoreWrite[]) => readonly StoreWrite[]) | undefined
  const store = wrapStore(inner, {
    commit: async (writes) => await inner.commit(intercept?.(writes) ?? writes),
    eraseTimers: inner.eraseTimers!.bind(inner),
    eraseResults: inner.eraseResults!.bind(inner),
    [Symbol.asyncDispose]: async () => {},
  })
  if (!canQuery) delete store.queryByFields
  current = store

  /** Catches the write that gives a run this status. Its sender gets a failure, and repeats are refused until it is delivered. */
  function delay(path: string, status: RunState['status']): Promise<Deliver> {
    const caught = Promise.withResolvers<Deliver>()
    const matches = (write: StoreWrite) => write.path === path && decodeRun(write.state).status === status
    intercept = (writes) => {
      const write = writes.find(matches)
      if (write === undefined) return writes
      intercept = (later) => later.filter((one) => !matches(one))
      caught.resolve(async () => {
        intercept = undefined
        return (await inner.commit([write])).length > 0
      })
      throw new StoreFailed('the answer is late', { isTransient: true })
    }
    return caught.promise
  }

  /** The paths of the rows under a prefix that contain a text. */
  async function rowsWith(prefix: string, text: string): Promise<string[]> {
    const rows = await inner.list(prefix)
    return rows.filter(({ state }) => Buffer.from(state).includes(text)).map(({ path }) => path)
  }

  return { url: import.meta.url, delay, rowsWith }
}

export default function open(): Store {
  return current!
}
