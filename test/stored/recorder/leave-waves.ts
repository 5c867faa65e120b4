// Leaves the runs of fixtures/waves.ts in a store, writes their traces, and kills itself: node leave-waves.ts STORE PLANS TRACES
import { readFileSync, writeFileSync } from 'node:fs'
import { run } from '../../../index.ts'
import type { Part } from '../../durable/workflow/fixtures/programs.ts'
import { PLOTS, programs, traces, waves } from '../fixtures/waves.ts'
import { until } from './until.ts'

const [store = '', plansFile = '', tracesFile = ''] = process.argv.slice(2)
const plans = JSON.parse(readFileSync(plansFile, 'utf8')) as [key: string, part: Part, hangsAt: number][]

async function main(): Promise<void> {
  for (const plot of Object.keys(PLOTS)) {
    await waves.get(plot).start()
    await until(`${plot} waits`, async () => (await waves.get(plot).read()).status === 'waiting')
  }
  for (const [key, part, hangsAt] of plans) await programs.get(key).start(part, hangsAt)
  for (const [key] of plans) {
    const status = async (): Promise<string> => (await programs.get(key).read()).status
    await until(`${key} rests`, async () => traces.get(key)?.hangs === true || (await status()) !== 'running')
    // The release itself has refused this program.
    if ((await status()) === 'stuck') traces.delete(key)
  }
  writeFileSync(tracesFile, JSON.stringify(Object.fromEntries(traces)))
  process.kill(process.pid, 'SIGKILL')
}

await run(main, { mesh: 'studio', name: 'replica', store, logLevel: 'error', modules: [programs, waves] })
