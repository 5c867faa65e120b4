// Prints the connections of a mesh that forms with too little CPU time. bench/README.md has the options.
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { Root, writeRootProgram } from '../../test/hosts/support/many-roots.ts'
import { type Host, makeNetwork, trafficOf, whyNoNetwork } from '../../test/hosts/support/network.ts'
import { asPackage } from '../../test/package/support/builds.ts'
import { LAST_RELEASE, type Release } from '../../test/support/last-release.ts'
import { within } from '../../test/support/within.ts'
import { describeMachine } from '../runner/table.ts'
import { limitCpu } from './cpu-limit.ts'

const ROOTS = 16
const TARGET_CONNECTIONS = 45
const STARTS_AT_ONCE = 4
const LINE_SECONDS = 15
const AGREE_MS = 5 * 60_000
/** The builds that a column's roots take in turn, beginning with the seed. Undefined is this build. */
const BUILDS: Readonly<Record<string, readonly (Release | undefined)[]>> = {
  this: [undefined],
  last: [LAST_RELEASE.version],
  mixed: [undefined, LAST_RELEASE.version],
}

const { values: options } = parseArgs({
  options: {
    columns: { type: 'string', default: Object.keys(BUILDS).join() },
    percent: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '180' },
    profile: { type: 'string', default: 'lan' },
  },
})
const columns = options.columns.split(',')
if (!columns.every((column) => Object.hasOwn(BUILDS, column)))
  throw new Error(`--columns takes ${Object.keys(BUILDS).join(', ')}`)
const whyNot = whyNoNetwork()
if (whyNot !== undefined) throw new Error(whyNot)
// An exit removes the namespaces with their processes.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

await using stack = new AsyncDisposableStack()
const meshes: Root[][] = []
for (const column of columns) meshes.push(await startStopped(BUILDS[column]!))
console.log(`${describeMachine()}, profile ${options.profile}, ${options.percent}% of a core for each root`)
printLine('connections / handshakes', columns)
const peaks = await starve()
printLine(
  `peak, target <= ${TARGET_CONNECTIONS}`,
  peaks.map((peak) => `${peak} ${peak <= TARGET_CONNECTIONS ? 'met' : 'NOT met'}`),
)
printLine('then all agree after (s)', await Promise.all(meshes.map(secondsToAgree)))
printLine('living roots declared dead', await Promise.all(meshes.map(countRemoved)))

/** Starts the seed last, and stops each root when it is up. So none has a connection yet. */
async function startStopped(builds: readonly (Release | undefined)[]): Promise<Root[]> {
  const projects = await Promise.all(builds.map(makeProject))
  const { hosts } = stack.use(makeNetwork(ROOTS))
  const seed = hosts[0]!
  const start = async (host: Host): Promise<Root> => {
    const build = hosts.indexOf(host) % builds.length
    const project = projects[build]!
    const own = join(project, String(host.number))
    mkdirSync(own, { mode: 0o700 })
    const env = {
      XDG_RUNTIME_DIR: own,
      XDG_STATE_HOME: own,
      GREENROOM_MESH: 'starved',
      GREENROOM_SECRET_FILE: join(project, 'secret'),
    }
    const seeds = host === seed ? {} : { join: [`${seed.address}:4001`] }
    const root = new Root(project, host, env, { profile: options.profile, ...seeds })
    void root.exited.then(() => {
      if (!stack.disposed) console.error(`${root.name} of ${builds[build] ?? 'this build'} has ended:\n${root.stderr}`)
    })
    stack.defer(async () => {
      root.kill()
      await root.exited
    })
    await root.ready()
    process.kill(root.pid, 'SIGSTOP')
    return root
  }
  const others = await mapConcurrently(hosts.slice(1), STARTS_AT_ONCE, start)
  return [await start(seed), ...others]
}

async function makeProject(release: Release | undefined): Promise<string> {
  const project = mkdtempSync(join(tmpdir(), 'greenroom-roots-'))
  stack.defer(() => rmSync(project, { recursive: true, force: true }))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync((await asPackage(release)).folder, join(project, 'node_modules/greenroom'))
  writeFileSync(join(project, 'package.json'), JSON.stringify({ type: 'module' }))
  writeFileSync(join(project, 'secret'), 'ab'.repeat(32), { mode: 0o600 })
  writeRootProgram(project)
  return project
}

/** Returns the most connections that a root of each mesh had in any second. */
async function starve(): Promise<number[]> {
  const pids = meshes.flat().map(({ pid }) => pid)
  using _limit = limitCpu(pids, Number(options.percent) / 100)
  let most = meshes.map(() => 0)
  for (let second = 1; second <= Number(options.seconds); second++) {
    await delay(1_000)
    const counts = meshes.map(count)
    most = counts.map(({ connections }, at) => Math.max(connections, most[at]!))
    const cells = counts.map(({ connections, handshakes }) => `${connections} / ${handshakes}`)
    if (second % LINE_SECONDS === 0) printLine(`  after ${second} s`, cells)
  }
  return most
}

function count(roots: readonly Root[]): { connections: number; handshakes: number } {
  const all = roots.filter(({ pid }) => existsSync(`/proc/${pid}/net/dev`)).map(({ pid }) => trafficOf(pid))
  return {
    connections: Math.max(...all.map(({ connections }) => connections)),
    handshakes: all.reduce((sum, { accepted }) => sum + accepted, 0),
  }
}

async function secondsToAgree(roots: readonly Root[]): Promise<string> {
  const began = performance.now()
  const names = roots.map(({ name }) => name)
  await within('each root lists all', Promise.all(roots.map((root) => root.ask('untilRoots', names))), AGREE_MS)
  return ((performance.now() - began) / 1_000).toFixed(0)
}

async function countRemoved(roots: readonly Root[]): Promise<string> {
  const removed = await Promise.all(roots.map((root) => root.ask('removed')))
  return String(new Map(removed.flat()).size)
}

function printLine(name: string, cells: readonly string[]): void {
  console.log(`${name.padEnd(28)}${cells.map((cell) => cell.padStart(14)).join('')}`)
}
