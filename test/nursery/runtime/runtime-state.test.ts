import { expect, test, vi } from 'vitest'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { LazyState } from '../../../nursery/runtime/runtime-state.ts'

class Counter {
  readonly start: number

  constructor(_runtime: ActorRuntime, start: number) {
    this.start = start
  }
}

function newRuntime(): ActorRuntime {
  return { state: new Map() } as ActorRuntime
}

test('concurrent first uses share one import, and each actor gets one value of its own', async () => {
  const importClass = vi.fn(async () => Counter)
  const counters = new LazyState(importClass)
  const [one, other] = [newRuntime(), newRuntime()]
  const loaded = await Promise.all([counters.load(one, 1), counters.load(one, 2), counters.load(other, 3)])
  expect(loaded.map(({ start }) => start)).toEqual([1, 1, 3])
  expect(counters.of(one)).toBe(loaded[0])
  expect(importClass).toHaveBeenCalledOnce()
})

test('a failed import is tried again at the next use', async () => {
  const importClass = vi.fn(async () => Counter).mockRejectedValueOnce(new Error('too many open files'))
  const counters = new LazyState(importClass)
  const runtime = newRuntime()
  await expect(counters.load(runtime, 1)).rejects.toThrow('too many open files')
  expect(counters.of(runtime)).toBeUndefined()
  expect(await counters.load(runtime, 2)).toEqual(new Counter(runtime, 2))
})
