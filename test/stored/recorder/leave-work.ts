// Leaves work of every sort in a store: node leave-work.ts STORE SIGNAL. It prints the steps' events, and ends by that signal.
import { writeSync } from 'node:fs'
import { run, sleep } from '../../../index.ts'
import { accounts, clocks, crates, deposit, forward, KINDS, papers, plan, sign, update } from '../fixtures/entities.ts'
import { has } from '../fixtures/era.ts'
import { until } from './until.ts'
import { witness } from '../fixtures/witness.ts'

const [store = '', signal = ''] = process.argv.slice(2)
const runs = has('0.5.0') ? await import('./leave-runs.ts') : undefined
witness.store = store

async function leaveEntities(): Promise<void> {
  await accounts.get('ada').with({ id: 'order-1' }).run(deposit, 5)
  await accounts.get('ada').run(plan)
  const forwarding = accounts.get('ada').with({ id: 'transfer-1' }).run(forward, 'eve', 7)
  // It fails on purpose, after its inner call.
  await Promise.allSettled([forwarding])
  await papers.get('007\0é').run(sign)
  await crates.get('a').run(update, { city: 'Oslo', kilos: 2.5, dueAt: new Date(1e12) })
  await crates.get('b').run(update, { city: 'Oslo', kilos: 10, isPaid: true })
  await crates.get('c').run(update, { city: 'Köln', kilos: 7, dueAt: new Date(2e12) })
  if (has('0.4.0')) await until('the schedule has run', async () => (await clocks.get('all').read()).length > 0)
  // No public name of the first releases shows that timers have failed, or that indexes are built.
  await sleep(4_000)
}

async function main(): Promise<void> {
  await leaveEntities()
  await runs?.leaveRuns(store)
  writeSync(1, JSON.stringify(witness.events))
  process.kill(process.pid, signal)
  await sleep(60_000)
}

await run(main, {
  mesh: 'studio',
  name: 'replica',
  store,
  logLevel: 'error',
  modules: [...KINDS, ...(runs?.WORKFLOWS ?? [])],
})
