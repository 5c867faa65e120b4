// Measures the cost of observers on three roots with ten actors, by comparing CPU use with and without them.
//
//   node bench/observers.ts [seconds of each window]
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { median } from './timing/statistics.ts'
import { startTroupe } from './troupe.ts'

/** `watch` comes last, because actors keep sampling themselves for a while after it ends. */
const OBSERVERS: Readonly<Record<string, readonly string[]>> = {
  events: ['events', '--follow'],
  logs: ['logs', '--follow'],
  watch: ['watch'],
}
/** Time for a new mesh to go idle, start-up garbage collection included, and for an observer to reach a steady rate. */
const REST_MS = 45_000
const SETTLE_MS = 4_000

const here = (file: string): string => fileURLToPath(new URL(file, import.meta.url))
const command = here('../cli/index.ts')
const windowMs = Number(process.argv[2] ?? 10) * 1_000
const wanted = process.argv.slice(3)
await using troupe = await startTroupe()
const { directory, env, roots } = troupe

/** CPU time of a process and its descendants, in nanoseconds. */
function cpuNs(pid: number): number {
  const tasks = readdirSync(`/proc/${pid}/task`)
  const own = tasks.map((task) => Number(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8').split(' ')[0]))
  const below = tasks.flatMap((task) => readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8').trim().split(' '))
  return [...own, ...below.filter((id) => id !== '').map((id) => cpuNs(Number(id)))].reduce((a, b) => a + b, 0)
}

/** Percent of one CPU that each tree uses. */
async function costs(): Promise<number[]> {
  const before = roots.map(({ pid }) => cpuNs(pid!))
  const start = performance.now()
  await delay(windowMs)
  const ms = performance.now() - start
  return roots.map(({ pid }, i) => ((cpuNs(pid!) - before[i]!) / 1e6 / ms) * 100)
}

/** An observer's socket traffic in bytes, encryption overhead included. */
interface Traffic {
  readonly received: number
  readonly sent: number
  readonly sockets: number
}

async function observed(args: readonly string[]): Promise<{ readonly percents: number[]; readonly traffic: Traffic }> {
  const report = join(directory, 'traffic.json')
  writeFileSync(report, '{"received":0,"sent":0}')
  const tmux = (...words: string[]): string =>
    execFileSync('tmux', ['-S', join(directory, 'tmux'), '-f', '/dev/null', ...words], { env, encoding: 'utf8' })
  const typed = [process.execPath, '--import', here('./count-traffic.ts'), command, ...args]
    .map((word) => `'${word}'`)
    .join(' ')
  tmux('new-session', '-d', '-x', '120', '-y', '40', `TRAFFIC_REPORT='${report}' ${typed}; sleep 60`)
  try {
    await delay(SETTLE_MS)
    const read = (): Traffic => JSON.parse(readFileSync(report, 'utf8')) as Traffic
    const before = read()
    const percents = await costs()
    const after = read()
    const perSecond = (bytes: number): number => (bytes * 1_000) / windowMs
    return {
      percents,
      traffic: {
        received: perSecond(after.received - before.received),
        sent: perSecond(after.sent - before.sent),
        sockets: after.sockets,
      },
    }
  } finally {
    tmux('kill-server')
  }
}

const show = (percents: readonly number[]): string => percents.map((one) => one.toFixed(2)).join(' ')

await delay(REST_MS)
for (const [name, args] of Object.entries(OBSERVERS)) {
  if (wanted.length > 0 && !wanted.includes(name)) continue
  const alone = await costs()
  const { percents, traffic } = await observed(args)
  const more = percents.map((one, i) => one - alone[i]!)
  console.log(
    `${name}: alone ${show(alone)}, observed ${show(percents)}, more ${show(more)} (median ${median(more).toFixed(2)}) % of a processor a host; ` +
      `${Math.round(traffic.received)} B/s received, ${Math.round(traffic.sent)} B/s sent over ${traffic.sockets} connections`,
  )
}
