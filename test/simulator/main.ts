// Runs the simulator: `npm run simulate -- --help` says what can be asked for.
import { makePlan, only } from './plan.ts'
import { readOptions, USAGE } from './options.ts'
import type { Options } from './options.ts'
import { progressWriter } from './progress.ts'
import { report } from './report.ts'
import { runPlan } from './run-plan.ts'
import type { Outcome } from './run-plan.ts'
import { measureTargets, tableOf } from './targets/results.ts'

let options: Options | undefined
try {
  options = readOptions(process.argv.slice(2))
  if (options === undefined) console.log(USAGE)
} catch (error) {
  console.error(
    `${error instanceof Error ? error.message : String(error)}\nnpm run simulate -- --help says what there is`,
  )
  process.exitCode = 2
}
if (options?.targets === true) showTargets(options)
else if (options !== undefined) main(options)

function showTargets({ nodes, only: rows, json }: Options): void {
  const results = measureTargets(rows, nodes === undefined ? undefined : [nodes], ({ id, roots, text, met }) => {
    if (!json) console.log(`${id} at ${roots}: ${text}${met ? '' : '   (target not met)'}`)
  })
  if (json) console.log(JSON.stringify(results, null, 2))
  else if (rows === undefined && nodes === undefined) console.log(`\n${tableOf(results)}`)
}

function main({ firstSeed, seeds, keep, trace, json, ...planOptions }: Options): void {
  const started = performance.now()
  const failed: { seed: number; law: string; breaches: readonly string[] }[] = []
  let elections = 0
  let resets = 0
  let events = 0
  let last: Outcome | undefined
  const writeProgress = progressWriter()
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const whole = makePlan({ seed, ...planOptions })
    const plan = keep === undefined ? whole : only(whole, keep)
    const onProgress = (now: number, end: number): void =>
      writeProgress({ seedsDone: seed - firstSeed, seeds, now, end })
    const outcome = runPlan(plan, { keepTrace: trace, onProgress })
    last = outcome
    elections += outcome.elections
    resets += Number(outcome.wasReset)
    events += outcome.events
    if (trace > 0 && !json) console.log(outcome.lines.join('\n'))
    if (outcome.law === undefined) continue
    failed.push({ seed, law: outcome.law, breaches: outcome.breaches })
    if (!json) console.log(keep === undefined ? `${report(plan, outcome.law)}\n` : outcome.breaches.join('\n'))
  }
  const seconds = (performance.now() - started) / 1_000
  if (json)
    console.log(
      JSON.stringify({ firstSeed, seeds, seconds, events, elections, resets, failed, hash: last?.hash }, null, 2),
    )
  else {
    const hash = seeds === 1 && last !== undefined ? `, trace ${last.hash}` : ''
    console.log(
      `${seeds} ${seeds === 1 ? 'seed' : 'seeds'} from ${firstSeed}: ${failed.length} broke a law; ${elections} elections, ${resets} resets, ${events} events in ${seconds.toFixed(1)} s${hash}`,
    )
  }
  if (failed.length > 0) process.exitCode = 1
}
