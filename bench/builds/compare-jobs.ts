// Prints this build's rate of jobs on PostgreSQL over that of the last release: node bench/builds/compare-jobs.ts
import { startDatabase } from '../entity/database.ts'
import { compareBuilds } from '../timing/compare-builds.ts'
import type { JobLoad } from './job-loads.ts'

const LOADS: readonly JobLoad[] = ['together', 'backlog']

await using postgres = await startDatabase()
const newStore = async (): Promise<string[]> => [await postgres.newDatabase()]
const ratios = await compareBuilds(new URL('job-loads.ts', import.meta.url), LOADS, newStore)
for (const [load, ratio] of Object.entries(ratios)) console.log(`${load.padEnd(12)}${ratio.toFixed(3)}`)
