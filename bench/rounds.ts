import type { Reading } from './driver.ts'
import type { Measure } from './measure.ts'
import type { Pair, PairName } from './pair.ts'

/** Each pair's readings, by round. */
export type Readings = ReadonlyMap<PairName, readonly Reading[]>

/**
 * Runs a warm-up round and then the counted rounds. Pairs take turns in rotating order, so that changes in machine load
 * affect them equally.
 */
export async function playRounds(
  measure: Measure,
  players: readonly Pair[],
  rounds: number,
  windowMs: number,
): Promise<Readings> {
  const readings = new Map<PairName, Reading[]>(players.map(({ name }) => [name, []]))
  for (let round = 0; round <= rounds; round++) {
    for (let turn = 0; turn < players.length; turn++) {
      const player = players[(round + turn) % players.length]!
      const reading = await player.request(measure.command(windowMs))
      if (round > 0) readings.get(player.name)?.push(reading)
    }
  }
  return readings
}
