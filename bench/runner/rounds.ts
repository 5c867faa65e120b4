import type { Reading } from '../driver.ts'
import type { Measure } from './measure.ts'
import type { Pair, PairName } from './pair.ts'

/** Each pair's readings, by round. */
export type Readings = ReadonlyMap<PairName, readonly Reading[]>

/**
 * Runs a warm-up round and then the counted rounds. Pairs take turns in rotating order, so that changes in machine load
 * affect them equally.
 */
export async function runRounds(
  measure: Measure,
  pairs: readonly Pair[],
  rounds: number,
  windowMs: number,
): Promise<Readings> {
  const readings = new Map<PairName, Reading[]>(pairs.map(({ name }) => [name, []]))
  const first = measure.once === undefined && measure.warmsItself !== true ? 0 : 1
  const last = measure.once === undefined ? rounds : 1
  for (let round = first; round <= last; round++) {
    for (let turn = 0; turn < pairs.length; turn++) {
      const pair = pairs[(round + turn) % pairs.length]!
      const reading = await pair.request(measure.command(windowMs), measure.once?.timeoutMs)
      if (round > 0) readings.get(pair.name)?.push(reading)
    }
  }
  return readings
}
