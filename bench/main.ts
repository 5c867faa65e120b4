// Benchmarks greenroom against its floors (minimal baselines), interleaved in one run. See `npm run bench -- --help`.
import { measureNetwork } from './network/network.ts'
import { type Options, readOptions } from './options.ts'
import { profilePair } from './runner/profile.ts'
import { runRounds } from './runner/rounds.ts'
import { RunningPairs } from './runner/running-pairs.ts'
import { describeMachine, head, printed, type Row, rowsOf } from './runner/table.ts'

const options = readOptions(process.argv.slice(2))
if (options !== undefined) await main(options)

async function main(options: Options): Promise<void> {
  const { measures: chosen, pairs: names, rounds, windowMs, json, profile } = options
  const reasons = new Map(chosen.map((measure) => [measure, measure.whyNot?.()]))
  const measures = chosen.filter((measure) => reasons.get(measure) === undefined)
  // Profiles should name source modules, so children skip the boot bundle.
  await using pairs = new RunningPairs(names, profile ? { GREENROOM_BOOT: 'modules' } : {})
  if (profile) {
    for (const measure of measures)
      for (const pair of await pairs.of(measure)) await profilePair(pair, measure, 5 * windowMs)
    return
  }
  const machine = describeMachine()
  if (!json) console.log(machine)
  const network = await measureNetwork(options, json ? () => {} : console.log)
  if (!json && chosen.length > 0) {
    console.log('\nSAME MACHINE, except for the rows that name hosts')
    console.log(`medians of ${rounds} rounds of ${windowMs} ms, ± half the distance between the quartiles`)
    console.log(`ratio: greenroom over the libp2p floor, median over the rounds\n\n${head()}`)
  }
  if (!json)
    for (const [{ id }, reason] of reasons) if (reason !== undefined) console.log(`${id} is skipped: ${reason}`)
  const all: Row[] = []
  for (const [i, measure] of measures.entries()) {
    const rows = rowsOf(measure, await runRounds(measure, await pairs.of(measure), rounds, windowMs))
    await pairs.keep(measures.slice(i + 1))
    all.push(...rows)
    if (!json) for (const row of rows) console.log(printed(row))
  }
  if (json) console.log(JSON.stringify({ machine, rounds, windowMs, network, rows: all }, undefined, 2))
}
