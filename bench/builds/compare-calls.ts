// Prints this build's speed over that of the last release, for calls, items and nurseries: node bench/builds/compare-calls.ts [LOAD…]
import { printComparison } from '../timing/compare-builds.ts'
import type { CallLoad } from './call-loads.ts'

const LOADS: readonly CallLoad[] = [
  'calls1',
  'calls64',
  'timedCalls',
  'items',
  'serviceItems',
  'records',
  'bulk',
  'callBesideBulk',
  'shortStreams',
  'messages',
  'nurseries',
  'spawn',
]

const chosen = process.argv.length > 2 ? process.argv.slice(2) : LOADS
await printComparison(new URL('call-loads.ts', import.meta.url), chosen)
