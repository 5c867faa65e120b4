// Times the built command from start to exit, against three roots with ten actors on one machine.
//
//   npm run build && node bench/commands.ts [runs of each]
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { median } from './timing/statistics.ts'
import { startTroupe, TROUPE } from './troupe.ts'

/** Uncounted runs that fill the compile cache. */
const WARM_UP = 3
/** Replaced with a different actor in each run, because a warmed-up actor replies sooner. */
const ANOTHER = '{actor}'
const COMMANDS = [
  'members',
  'actors',
  'tree',
  'arbiter',
  `describe ${ANOTHER}`,
  'events',
  'logs',
  `call ${ANOTHER} troupe#hi`,
  `stream ${ANOTHER} troupe#count 1`,
  `ping ${ANOTHER} --count 1`,
  `level info ${ANOTHER}`,
  'complete -- call t',
]

const command = fileURLToPath(new URL('../dist/cli/index.js', import.meta.url))
const runs = Number(process.argv[2] ?? 9)
await using troupe = await startTroupe()

let asked = 0
function time(line: string): number {
  const args = line.replace(ANOTHER, TROUPE[asked++ % TROUPE.length]!).split(' ')
  const start = performance.now()
  const { status, stderr } = spawnSync(process.execPath, [command, ...args], { env: troupe.env, encoding: 'utf8' })
  if (status !== 0) throw new Error(`'greenroom ${args.join(' ')}' ended with ${status}: ${stderr}`)
  return performance.now() - start
}

for (const line of COMMANDS) {
  for (let i = 0; i < WARM_UP; i++) time(line)
  const times = Array.from({ length: runs }, () => time(line)).toSorted((a, b) => a - b)
  console.log(`${line.padEnd(32)} median ${median(times).toFixed(0)} ms, at most ${times.at(-1)!.toFixed(0)} ms`)
}
