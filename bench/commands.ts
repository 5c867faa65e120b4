// Times the built command from start to exit: where it needs no mesh beside bare Node, and then against three roots with
// ten actors on one machine.
//
//   npm run build && node bench/commands.ts [runs of each] [--no-mesh]
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { median } from './timing/statistics.ts'
import { startTroupe, TROUPE } from './troupe.ts'

/** Uncounted runs that fill the compile cache. */
const WARM_UP = 3
/** Replaced with a different actor in each run, because a warmed-up actor replies sooner. */
const ANOTHER = '{actor}'
/** Each with its target over bare Node, if it has one. */
const WITHOUT_MESH: readonly (readonly [line: string, atMost?: number])[] = [
  ['--version', 2],
  ['--help', 2],
  ['deploy --help', 2],
  ['complete -- dep'],
  ['completion bash'],
  ['context list'],
]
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
const runs = Number(process.argv.slice(2).find((word) => !word.startsWith('--')) ?? 9)
let asked = 0

compareWithNode()
if (!process.argv.includes('--no-mesh')) await timeOnMesh()

function compareWithNode(): void {
  for (const [line, atMost] of WITHOUT_MESH) {
    const turn = (): number => time(line, process.env) / timeNode(['--input-type=module', '-e', '0'], process.env)
    const ratio = median(Array.from({ length: WARM_UP + runs }, turn).slice(WARM_UP))
    const verdict = atMost === undefined ? '' : `, target at most ${atMost}: ${ratio <= atMost ? 'met' : 'MISSED'}`
    console.log(`${line.padEnd(32)} ${ratio.toFixed(2)} times bare Node${verdict}`)
  }
}

async function timeOnMesh(): Promise<void> {
  await using troupe = await startTroupe()
  for (const line of COMMANDS) {
    for (let i = 0; i < WARM_UP; i++) time(line, troupe.env)
    const times = Array.from({ length: runs }, () => time(line, troupe.env)).toSorted((a, b) => a - b)
    console.log(`${line.padEnd(32)} median ${median(times).toFixed(0)} ms, at most ${times.at(-1)!.toFixed(0)} ms`)
  }
}

function time(line: string, env: NodeJS.ProcessEnv): number {
  return timeNode([command, ...line.replace(ANOTHER, TROUPE[asked++ % TROUPE.length]!).split(' ')], env)
}

function timeNode(args: readonly string[], env: NodeJS.ProcessEnv): number {
  const start = performance.now()
  const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  if (status !== 0) throw new Error(`'node ${args.join(' ')}' ended with ${status}: ${stderr}`)
  return performance.now() - start
}
