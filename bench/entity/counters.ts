import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { entity, type EntityKind, expose, type Self } from '../../index.ts'

export type StoreName = 'sqlite' | 'postgres'

/** The numbers of keys. */
export const STEPS: readonly number[] = [1_000, 10_000, 100_000, 1_000_000]

export function increment(self: Self<{ count: number }>): number {
  return ++self.state.count
}

export function read(self: Self<{ count: number }>): number {
  return self.state.count
}

/** Each member has a store of its own, and so needs a kind of its own. */
export const counters: ReadonlyMap<string, EntityKind<{ count: number }>> = new Map(
  ['sqlite', 'postgres']
    .flatMap((store) => STEPS.map((_, step) => `${store}${step}`))
    .map((kind) => [kind, entity(import.meta, kind, { increment, read }, { initial: () => ({ count: 0 }) })]),
)

/** MiB after a full collection. */
export function memory(): { heap: number; resident: number } {
  setFlagsFromString('--expose-gc')
  ;(runInNewContext('gc') as () => void)()
  const { heapUsed, external, rss } = process.memoryUsage()
  return { heap: (heapUsed + external) / 2 ** 20, resident: rss / 2 ** 20 }
}

export const gauges = expose(import.meta, { memory }, 'gauges')
