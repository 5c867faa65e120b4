import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { checkBody } from '../../node/scopes/timeouts.ts'
import { ConcurrentMap } from './concurrent-map.ts'
import { checkSource, type Source } from './open-source.ts'

/** Options for {@link mapConcurrent}. */
export interface MapConcurrentOptions {
  /** How many items may be read and not yet delivered, 1 to 1,000,000. */
  readonly concurrency: number
  /** Whether results keep the order of the source. Default true. */
  readonly ordered?: boolean
}

const OPTIONS: OptionTypes<MapConcurrentOptions> = {
  concurrency: option.integer(1, 1_000_000),
  ordered: option.boolean,
}

/**
 * Applies `fn` to several items of a source at a time, in this process. The first error, leaving the loop or a cancel
 * cancels the other calls of `fn`, waits for them and closes the source.
 *
 * @throws InvalidArgument naming the invalid argument
 * @example
 * ```ts
 * const pages = mapConcurrent(urls, (url) => fetch(url, { signal: currentSignal() }), { concurrency: 8 })
 * for await (const page of pages) console.log(page.status)
 * ```
 */
export function mapConcurrent<T, R>(
  source: Source<T>,
  fn: (item: T, index: number) => R | PromiseLike<R>,
  options: MapConcurrentOptions,
): AsyncIterableIterator<R, undefined> & AsyncDisposable {
  checkSource('mapConcurrent', source)
  checkBody('mapConcurrent', fn)
  const { concurrency, ordered = true } = readOptions('mapConcurrent', options, OPTIONS)
  const limit = OPTIONS.concurrency(concurrency, 'concurrency')
  return new ConcurrentMap(source, fn, { concurrency: () => limit, readAhead: () => limit, ordered })
}
