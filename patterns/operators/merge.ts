import { Collector } from './collector.ts'
import { checkSource, type Source } from './open-source.ts'

type ItemOf<S> = S extends AsyncIterable<infer T> ? T : S extends Iterable<infer T> ? Awaited<T> : never

/**
 * Yields the items of all sources as they arrive, and reads at most one item ahead in each. It stops at the first
 * error, at a cancel, or when you leave the loop. It then cancels and closes all sources, including those that are
 * waiting for an item.
 *
 * @throws InvalidArgument if a source is not iterable
 * @example
 * ```ts
 * for await (const price of merge(berlin.run(ticks), paris.run(ticks))) console.log(price)
 * ```
 */
export function merge<Sources extends readonly Source<unknown>[]>(
  ...sources: Sources
): AsyncIterableIterator<ItemOf<Sources[number]>, undefined> & AsyncDisposable {
  for (const source of sources) checkSource('merge', source)
  return new Collector('merge', sources, { size: 1, toResult: ([item]) => item as ItemOf<Sources[number]> })
}
