// Prints the round trips of a join, a first call and a stream, beside those of the last release: node bench/round-trips.ts
import { LAST_RELEASE } from '../test/support/last-release.ts'
import { countRoundTrips, type RoundTrips } from '../test/support/round-trips.ts'

const ROWS: readonly (readonly [keyof RoundTrips, string])[] = [
  ['firstItem', "round trips to a stream's first item"],
  ['firstCall', 'round trips of a first call'],
  ['join', 'round trips of a join by address'],
  ['joinDials', 'dials of that join'],
]

const released = await countRoundTrips(LAST_RELEASE.version)
const ours = await countRoundTrips()
console.log(`${''.padEnd(40)}${LAST_RELEASE.version.padEnd(8)}this build`)
for (const [key, label] of ROWS) console.log(`${label.padEnd(40)}${String(released[key]).padEnd(8)}${ours[key]}`)
