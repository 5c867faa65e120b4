// Measures routes through a relay, and what they cost where none is needed. It needs root and nftables.
//
//   node bench/routes/routes.ts [first-call] [broken-link] [idle] [child-start]
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Access, Site } from '../../test/hosts/routes/support/layout.ts'
import { World } from '../../test/hosts/routes/support/world.ts'
import { lastReleaseBuild } from '../../test/support/last-release.ts'
import { summarise } from '../timing/statistics.ts'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
const ROUNDS = isBrief ? 1 : 5
const START_TURNS = isBrief ? 3 : 61
/** A root uses more CPU in its first minute, while V8 compiles and collects. */
const IDLE_REST_MS = isBrief ? 1_000 : 60_000
const IDLE_WINDOW_MS = isBrief ? 2_000 : 30_000
/** The time between a mesh's start and a measurement. */
const SETTLE_MS = 3_000
/** The time limit of each call across the broken link, which is also the figure's precision. */
const ATTEMPT_MS = 500
const GIVE_UP_MS = 90_000
const CHECKOUT = fileURLToPath(new URL('../../', import.meta.url))

const ENDS = { roots: ['a', 'b'], children: ['a-child', 'b-child'] } as const

/** Starts a hub with an open port, and the sites `a` and `b`, which join it. */
async function startMesh(access: Access, build?: string): Promise<World> {
  const hub: Site = { name: 'hub', access: 'open', hasUp: false }
  const others = ENDS.roots.map((name): Site => ({ name, access, hasUp: false }))
  const world = new World([hub, ...others], { tasks: { root: [], child: [] }, build })
  await world.take({ type: 'start', site: hub })
  for (const site of others) await world.take({ type: 'start', site, seed: { site: hub, form: 'multiaddr' } })
  await delay(SETTLE_MS)
  return world
}

async function timeCall(world: World, from: string, to: string): Promise<number> {
  const { ms, error } = await world.ask(from, 'reach', to, 'call', GIVE_UP_MS)
  if (error !== undefined) throw new Error(`${from} cannot call ${to}: ${error.message}`)
  return ms
}

async function timeFirstCall(from: string, to: string): Promise<number> {
  using world = await startMesh('no port')
  return await timeCall(world, from, to)
}

async function timeWayAround(from: string, to: string): Promise<number> {
  using world = await startMesh('open')
  await timeCall(world, from, to)
  const [, a, b] = world.layout.sites as [Site, Site, Site]
  await world.take({ type: 'cut', link: { ends: [a, b], packets: 'dropped' } })
  const start = performance.now()
  while (performance.now() - start < GIVE_UP_MS) {
    const { ms, error } = await world.ask(from, 'reach', to, 'call', ATTEMPT_MS)
    if (error === undefined) return performance.now() - start
    await delay(Math.max(0, ATTEMPT_MS - ms))
  }
  throw new Error(`${from} has not reached ${to} within ${GIVE_UP_MS} ms of the cut`)
}

/** Each round has a new mesh. */
async function printTimes(title: string, time: (from: string, to: string) => Promise<number>): Promise<void> {
  for (const [who, [from, to]] of Object.entries(ENDS))
    print(`${title}, ${who} (ms)`, await repeat(ROUNDS, async () => await time(from, to)), 0)
}

/** Both meshes load their library from its sources, and run at the same time. */
async function withBothBuilds(compare: (ours: World, released: World) => Promise<void>): Promise<void> {
  using released = await startMesh('open', await lastReleaseBuild())
  using ours = await startMesh('open', CHECKOUT)
  await compare(ours, released)
}

async function compareIdleRoots(ours: World, released: World): Promise<void> {
  await delay(IDLE_REST_MS)
  const ofRoots = (world: World, read: (pid: number) => number): number =>
    world.programs.reduce((sum, { program }) => sum + read(program.pid), 0)
  const cpuRatios = await repeat(ROUNDS, async () => {
    const [ourStart, releasedStart] = [ofRoots(ours, cpuNs), ofRoots(released, cpuNs)]
    await delay(IDLE_WINDOW_MS)
    return (ofRoots(ours, cpuNs) - ourStart) / (ofRoots(released, cpuNs) - releasedStart)
  })
  print('CPU of an idle root, over the last release', cpuRatios, 3)
  print('memory of an idle root, over the last release', [ofRoots(ours, residentKb) / ofRoots(released, residentKb)], 3)
}

async function compareChildStarts(ours: World, released: World): Promise<void> {
  const ratios = await repeat(START_TURNS, async (turn) => {
    const ms = new Map<World, number>()
    for (const world of turn % 2 === 0 ? [released, ours] : [ours, released])
      ms.set(world, await world.ask('a', 'timeChildStart'))
    return ms.get(ours)! / ms.get(released)!
  })
  print("a child's start, over the last release", ratios, 3)
}

function cpuNs(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`)
  return threads.reduce(
    (sum, id) => sum + Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8')),
    0,
  )
}

function residentKb(pid: number): number {
  return Number(/^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
}

async function repeat(times: number, measure: (turn: number) => Promise<number>): Promise<number[]> {
  return await Array.fromAsync({ length: times }, async (_, turn) => await measure(turn))
}

function print(title: string, values: readonly number[], digits: number): void {
  const { median, min, max } = summarise(values)
  console.log(`${title.padEnd(50)}${median.toFixed(digits)} (${min.toFixed(digits)} to ${max.toFixed(digits)})`)
}

const ROWS: Readonly<Record<string, () => Promise<void>>> = {
  'first-call': async () => await printTimes('first call without ports', timeFirstCall),
  'broken-link': async () => await printTimes('way around a broken link', timeWayAround),
  idle: async () => await withBothBuilds(compareIdleRoots),
  'child-start': async () => await withBothBuilds(compareChildStarts),
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(ROWS)) {
  const row = ROWS[name]
  if (row === undefined) throw new Error(`there is no row '${name}': choose from ${Object.keys(ROWS).join(', ')}`)
  await row()
}
