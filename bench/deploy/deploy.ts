// Measures an HTTP server that the installed package has deployed, beside the same server under plain Node.
import { execFileSync, spawn } from 'node:child_process'
import { open } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { unusedPort, WebHost } from '../../test/package/support/web-host.ts'
import { eventually } from '../../test/support/eventually.ts'
import { underWrk } from '../../test/support/wrk.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import { percentile } from '../timing/statistics.ts'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'
const TURNS = isBrief ? 1 : 9
const WARM_UP_MS = isBrief ? 0 : 2_000
/** wrk needs this long to start, and stops only at its next tick of 100 ms. */
const MIN_TURN_MS = 500

await using host = await WebHost.start()
const deployedPort = await unusedPort()
let rounds = 0
await serve(measure, new Promise(() => {}))

/** Each round has new processes, because two runs of one program differ by more than the target allows. */
async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'deploy') throw new Error('this pair measures only a deployed server')
  rounds += 1
  await host.deploy(`edition ${rounds}`, deployedPort, { logsRequests: command.logsRequests })
  const plainPort = await unusedPort()
  await using log = await open(host.logFile('plain'), 'w')
  using plain = spawn(process.execPath, ['server.js'], {
    cwd: host.project,
    env: { ...process.env, PORT: String(plainPort) },
    stdio: ['ignore', log.fd, 'inherit'],
    // Linux may share the CPU by session, and the deployed server has its own.
    detached: true,
  })
  await eventually('the plain server listens', async () => (await log.stat()).size > 0)
  const rates = await compareRates(plainPort, command.windowMs)
  return { ...rates, ...compareMemory(plain.pid!) }
}

async function compareRates(plainPort: number, windowMs: number): Promise<Reading> {
  for (const port of [deployedPort, plainPort]) await rateOf(port, WARM_UP_MS)
  const deployed: number[] = []
  const plain: number[] = []
  for (let turn = 0; turn < TURNS; turn++) {
    const isPlainFirst = turn % 2 === 1
    if (isPlainFirst) plain.push(await rateOf(plainPort, windowMs))
    deployed.push(await rateOf(deployedPort, windowMs))
    if (!isPlainFirst) plain.push(await rateOf(plainPort, windowMs))
  }
  const ratios = deployed.map((rate, turn) => rate / plain[turn]!)
  return { rate: percentile(deployed, 50), plainRate: percentile(plain, 50), over: percentile(ratios, 50) }
}

async function rateOf(port: number, ms: number): Promise<number> {
  const { perSecond, failures } = await underWrk(port, async () => await delay(Math.max(ms, MIN_TURN_MS)))
  if (failures.length > 0) throw new Error(`requests have failed: ${failures.join('; ')}`)
  return perSecond
}

/** The deployment's memory is that of every process below the host's root. */
function compareMemory(plainPid: number): Reading {
  const table = execFileSync('ps', ['-A', '-o', 'pid=', '-o', 'ppid=', '-o', 'rss='], { encoding: 'utf8' })
  const processes = [...table.matchAll(/(\d+) +(\d+) +(\d+)/g)].map(([, pid, parent, kb]) => ({
    pid: Number(pid),
    parent: Number(parent),
    mb: Number(kb) / 1_024,
  }))
  const ownMb = (pid: number): number => processes.find((one) => one.pid === pid)!.mb
  const mbBelow = (pid: number): number =>
    processes.filter(({ parent }) => parent === pid).reduce((sum, child) => sum + child.mb + mbBelow(child.pid), 0)
  const mb = mbBelow(host.pid)
  const plainMb = ownMb(plainPid)
  return { mb, plainMb, moreMb: mb - plainMb, rootMb: ownMb(host.pid) }
}
