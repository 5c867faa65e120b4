import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { Collector } from './collector.ts'
import { checkSource, type Source } from './open-source.ts'

/** Items in one array of {@link batch}. @limit Option */
const MAX_BATCH_SIZE = 1_000_000

/** Options for {@link batch}. Give at least one. */
export interface BatchOptions {
  /** The most items in a batch, 1 to 1,000,000. Default: 1,000,000. */
  readonly size?: number
  /** A batch that is not full is yielded this many milliseconds after its first item. Default: never. */
  readonly ms?: Milliseconds
}

const OPTIONS: OptionTypes<BatchOptions> = { size: option.integer(1, MAX_BATCH_SIZE), ms: option.milliseconds(0) }

/**
 * Groups items into arrays by size, by time or by both. No array is empty, and at most one is read ahead. When the
 * source ends or fails, the remaining items are yielded first. Leaving the loop or a cancel closes the source.
 *
 * @throws InvalidArgument naming the invalid argument
 * @example
 * ```ts
 * for await (const rows of batch(portal.run(ticks), { size: 500, ms: 100 })) console.log(rows.length)
 * ```
 */
export function batch<T>(
  source: Source<T>,
  options: BatchOptions,
): AsyncIterableIterator<T[], undefined> & AsyncDisposable {
  checkSource('batch', source)
  const { size, ms } = readOptions('batch', options, OPTIONS)
  if (size === undefined && ms === undefined) throw new InvalidArgument('batch needs the option size, ms or both')
  return new Collector<T, T[]>('batch', [source], { size: size ?? MAX_BATCH_SIZE, ms, toResult: (items) => items })
}
