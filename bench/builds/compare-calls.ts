// Prints this build's speed over that of release 0.7.0, for calls, items and nurseries: node bench/builds/compare-calls.ts [LOAD…]
import { compareBuilds } from '../timing/compare-builds.ts'
import type { CallLoad } from './call-loads.ts'

const LOADS: readonly CallLoad[] = [
  'calls1',
  'calls64',
  'timedCalls',
  'items',
  'serviceItems',
  'messages',
  'nurseries',
  'spawn',
]
/** Two processes of one build can differ by more than 3% for their whole life. */
const PAIRS = 7

const chosen = process.argv.length > 2 ? process.argv.slice(2) : LOADS
const program = new URL('call-loads.ts', import.meta.url)
const pairs = await Array.fromAsync({ length: PAIRS }, async () => await compareBuilds('0.7.0', program, chosen))
for (const load of chosen) {
  const ratios = pairs.map((pair) => pair[load]!).toSorted((a, b) => a - b)
  const [least, median, most] = [0, (PAIRS - 1) / 2, PAIRS - 1].map((at) => ratios[at]!.toFixed(3))
  console.log(`${load.padEnd(14)}${median} (${least} to ${most})`)
}
