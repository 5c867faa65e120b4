// Prints this build's speed over that of release 0.6.0, for calls, items and nurseries: node bench/builds/compare-calls.ts [LOAD…]
import { compareBuilds } from '../timing/compare-builds.ts'
import type { CallLoad } from './call-loads.ts'

const LOADS: readonly CallLoad[] = ['calls1', 'calls64', 'timedCalls', 'items', 'nurseries', 'spawn']

const chosen = process.argv.length > 2 ? process.argv.slice(2) : LOADS
const ratios = await compareBuilds('0.6.0', new URL('call-loads.ts', import.meta.url), chosen)
for (const [load, ratio] of Object.entries(ratios)) console.log(`${load.padEnd(12)}${ratio.toFixed(3)}`)
