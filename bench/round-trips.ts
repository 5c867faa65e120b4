// Prints the round trips of a join, a first call and a stream, beside those of release 0.7.0: node bench/round-trips.ts
import { countRoundTrips, type RoundTrips } from '../test/support/round-trips.ts'

const ROWS: readonly (readonly [keyof RoundTrips, string])[] = [
  ['firstItem', "round trips to a stream's first item"],
  ['firstCall', 'round trips of a first call'],
  ['join', 'round trips of a join by address'],
  ['joinDials', 'dials of that join'],
]

const released = await countRoundTrips('0.7.0')
const ours = await countRoundTrips()
console.log(`${''.padEnd(40)}${'0.7.0'.padEnd(8)}this build`)
for (const [key, label] of ROWS) console.log(`${label.padEnd(40)}${String(released[key]).padEnd(8)}${ours[key]}`)
